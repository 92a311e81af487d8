package deploy

import (
	"encoding/json"
	"flag"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

var update = flag.Bool("update", false, "regenerate the chart's copies of the alerts and the dashboard")

// compactJSON returns a YAML or JSON file as one line of JSON.
func compactJSON(t *testing.T, path string) string {
	t.Helper()
	text, err := json.Marshal(parse(t, read(t, path)))
	require.NoError(t, err)
	return string(text) + "\n"
}

// TestChartCopies keeps the chart's alerts and dashboard equal to their sources. Symbolic links
// would break a chart that an operator has copied into another repository.
func TestChartCopies(t *testing.T) {
	for source, name := range map[string]string{"prometheus/alerts.yml": "alerts.json", "grafana/fastpaca.json": "dashboard.json"} {
		path := chart + "/files/" + name
		text := compactJSON(t, source)
		if *update {
			require.NoError(t, os.WriteFile(path, []byte(text), 0o644))
		}
		if read(t, path) != text {
			t.Errorf("%s has changed: run go test ./deploy -run TestChartCopies -update", source)
		}
	}
}

// manualUrl changes the links of the alerts and the dashboard, and nothing else.
func TestChartLinksToTheManual(t *testing.T) {
	f := func(values, prefix string) (dashboard object) {
		t.Helper()
		all := objects(t, render(t, "prometheusRule: {enabled: true, labels: {release: prometheus}}\ndashboard: {enabled: true}\n"+values))
		rules := strings.ReplaceAll(read(t, "prometheus/alerts.yml"), "runbook_url: docs/", "runbook_url: "+prefix+"docs/")
		require.Equal(t, parse(t, rules), all["PrometheusRule/fastpaca"]["spec"])
		want(t, all["PrometheusRule/fastpaca"], "prometheus", "metadata", "labels", "release")
		want(t, all["ConfigMap/fastpaca-dashboard"], "1", "metadata", "labels", "grafana_dashboard")
		return parse(t, at(all["ConfigMap/fastpaca-dashboard"], "data", "fastpaca.json").(string))
	}
	require.Equal(t, parse(t, read(t, "grafana/fastpaca.json")), f("", ""))
	for _, url := range []string{"https://git.example.com/ops", "https://git.example.com/ops/"} {
		dashboard := f("manualUrl: "+url, "https://git.example.com/ops/")
		want(t, dashboard, "https://git.example.com/ops/docs/troubleshooting.md", "links", 0, "url")
	}

	out, err := helm(t, "", "manualUrl: git.example.com", "template", "fastpaca", chart)
	require.Error(t, err)
	require.Contains(t, out, "/manualUrl")
}

// No shipped file may link to the repository of the Elixir server, which has neither our manual nor our issues.
func TestShippedFilesAvoidTheElixirProject(t *testing.T) {
	for _, path := range []string{
		"fastpaca.service", "fastpaca-backup.service", "fastpaca-backup.timer", "fastpaca.env", "package/nfpm.yaml",
		"prometheus/alerts.yml", "grafana/fastpaca.json", chart + "/Chart.yaml", chart + "/templates/NOTES.txt",
		"../sdk/typescript/package.json", "../sdk/python/pyproject.toml",
	} {
		if strings.Contains(read(t, path), "https://github.com/fastpaca/") {
			t.Errorf("%s links to the Elixir project: name a page of docs/ instead", path)
		}
	}
}
