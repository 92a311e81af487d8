package deploy

import (
	"encoding/json"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/fastpaca/context-store/internal/testkit/suite"
	"github.com/stretchr/testify/require"
)

const chart = "helm/fastpaca"

// tool returns a function that runs command once, and returns the path that it printed.
func tool(command ...string) func() (string, error) {
	return sync.OnceValues(func() (string, error) {
		cmd := exec.Command(command[0], command[1:]...)
		cmd.Stderr = os.Stderr
		out, err := cmd.Output()
		return strings.TrimSpace(string(out)), err
	})
}

var (
	helmPath        = tool("tools/helm.sh", "path")
	kubeconformPath = tool("go", "tool", "-modfile=tools/kubeconform/go.mod", "-n", "kubeconform")
)

// helm runs Helm with values.yaml changed by the required values, and then by values. It knows no cluster but the one at api.
func helm(t *testing.T, api, values string, args ...string) (string, error) {
	t.Helper()
	suite.Need(t, suite.Packages)
	path, err := helmPath()
	require.NoError(t, err)
	// Without a cluster, the default version of Kubernetes depends on how Helm was built.
	cmd := exec.Command(path, append(args, "--kube-version=1.35.0", "--namespace=chats", "--values=testdata/required.yaml", "--values=-")...)
	cmd.Env = []string{"HOME=" + t.TempDir(), "KUBECONFIG=/dev/null", "HELM_KUBEAPISERVER=" + api}
	cmd.Stdin = strings.NewReader(values)
	out, err := cmd.CombinedOutput()
	return string(out), err
}

// render returns what the chart makes of values for a release named fastpaca.
func render(t *testing.T, values string) string {
	t.Helper()
	out, err := helm(t, "", values, "template", "fastpaca", chart)
	require.NoError(t, err, out)
	return out
}

// conform checks objects against Kubernetes' schemas.
func conform(t *testing.T, objects string) (string, error) {
	t.Helper()
	suite.Need(t, suite.Packages)
	path, err := kubeconformPath()
	require.NoError(t, err)
	cmd := exec.Command(path, "-strict", "-schema-location", "testdata/schemas/{{.ResourceKind}}.json")
	cmd.Stdin = strings.NewReader(objects)
	out, err := cmd.CombinedOutput()
	return string(out), err
}

// everything sets each value of the chart, except restore and those of helm_monitoring_test.go, to something else than its default.
const everything = `
replicas: 5
image: {repository: registry.local/fastpaca, tag: v1, pullPolicy: Always, pullSecrets: [registry]}
secret: {existing: mine, optionalApiKey: true}
tls: {secret: fastpaca-tls, mode: require}
archive:
  enabled: true
  adapter: s3
  secret: bucket-key
  s3: {bucket: chats, prefix: a/, endpoint: "https://minio.internal:9000", region: eu-central-1}
backup:
  enabled: true
  schedule: "30 * * * *"
  keep: 48
  s3: {url: "s3://backups/chats", secret: backup-key, endpoint: "https://minio.internal:9000", region: eu-central-1}
settings: {FASTPACA_MAX_BODY_BYTES: 16777216, FASTPACA_LOG_LEVEL: warn, MIGRATE_ON_BOOT: false}
resources: {requests: {cpu: 4, memory: 16Gi}, limits: {memory: 16Gi}}
storage: {size: 1Ti, className: fast-ssd}
shutdown: {delayMs: 30500, timeoutMs: 20000}
service: {type: LoadBalancer, appProtocol: tcp, annotations: {example.com/internal: "true"}}
networkPolicy:
  clients:
    - namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: monitoring}}
    - podSelector: {matchLabels: {app: chat}}
  scrapers: [{podSelector: {matchLabels: {app: prometheus}}}]
metrics: {port: 9100}
extraVolumes: [{name: keys, secret: {secretName: fastpaca-keys}}]
extraVolumeMounts: [{name: keys, mountPath: /keys}]
serviceMonitor:
  enabled: true
  interval: 30s
  labels: {release: prometheus}
  metricRelabelings: [{sourceLabels: [context_id], regex: .+, action: drop}]
spread: {machines: ScheduleAnyway, zones: DoNotSchedule}
serviceAccountName: archive
priorityClassName: high
nodeSelector: {disk: nvme}
tolerations: [{key: storage, operator: Exists}]
affinity: {podAntiAffinity: {}}
podAnnotations: {example.com/team: chat}
podLabels: {team: chat}
podSecurityContext: {runAsNonRoot: true}
securityContext: {allowPrivilegeEscalation: false}
extraEnv:
  - {name: HTTPS_PROXY, value: "http://proxy.internal:3128"}
  - {name: FASTPACA_OPENAI_API_KEY, valueFrom: {secretKeyRef: {name: openai, key: api-key}}}
`

func TestChartConforms(t *testing.T) {
	out, err := conform(t, read(t, "kubernetes.yaml"))
	require.NoError(t, err, out)
	_, err = conform(t, strings.Replace(read(t, "kubernetes.yaml"), "minReadySeconds", "minReadySecond", 1))
	require.Error(t, err, "the schemas accept a misspelt member")

	for _, values := range []string{"enabled: true", "{replicas: 1, serviceMonitor: {enabled: true}, metrics: {port: 0}}", everything} {
		out, err := helm(t, "", values, "lint", "--strict", chart)
		require.NoError(t, err, out)
		out, err = conform(t, render(t, values))
		require.NoError(t, err, out)
	}
}

// TestChartPackage installs the chart of a release from its archive, which is the same each time.
func TestChartPackage(t *testing.T) {
	suite.Need(t, suite.Packages)
	pack := func() string {
		dist := t.TempDir()
		out, err := exec.Command("./dist.sh", dist, "v1.2.0-rc1").CombinedOutput()
		require.NoError(t, err, "%s", out)
		return filepath.Join(dist, "fastpaca-1.2.0-rc1.tgz")
	}
	archive := pack()
	require.Equal(t, read(t, archive), read(t, pack()))
	out, err := helm(t, "", everything, "template", "fastpaca", archive)
	require.NoError(t, err, out)
	require.Equal(t, render(t, everything), strings.ReplaceAll(out, "fastpaca-1.2.0-rc1", "fastpaca-0.13.0"))
	require.Contains(t, out, "helm.sh/chart: fastpaca-1.2.0-rc1")
	out, err = helm(t, "", "", "template", "fastpaca", archive)
	require.NoError(t, err, out)
	require.Contains(t, out, "REGISTRY/fastpaca:v1.2.0-rc1")
}

// variables returns the values of the server's variables in a StatefulSet; nil for one of a secret.
func variables(t *testing.T, set object) map[string]any {
	t.Helper()
	list, _ := at(set, "spec", "template", "spec", "containers", 0, "env").([]any)
	require.NotEmpty(t, list)
	env := map[string]any{}
	for _, e := range list {
		name := at(e, "name").(string)
		require.NotContains(t, env, name)
		env[name] = at(e, "value")
	}
	return env
}

func TestChartValues(t *testing.T) {
	all := objects(t, render(t, everything))
	set := all["StatefulSet/fastpaca"]
	want(t, set, 5, "spec", "replicas")
	want(t, all["ServiceMonitor/fastpaca"], "prometheus", "metadata", "labels", "release")
	want(t, all["ServiceMonitor/fastpaca"], "drop", "spec", "endpoints", 0, "metricRelabelings", 0, "action")
	require.NotContains(t, all, "Secret/fastpaca")
	want(t, all["Service/fastpaca"], "tcp", "spec", "ports", 0, "appProtocol")
	want(t, all["Service/fastpaca-peers"], "tcp", "spec", "ports", 0, "appProtocol")
	env := variables(t, set)
	want(t, env, "3", "FASTPACA_CLUSTER_SIZE")
	want(t, env, "16777216", "FASTPACA_MAX_BODY_BYTES")
	want(t, env, "false", "MIGRATE_ON_BOOT")
	want(t, env, "/tls/tls.crt", "FASTPACA_CLUSTER_TLS_CERT")
	want(t, env, "chats", "FASTPACA_S3_BUCKET")
	want(t, env, "http://proxy.internal:3128", "HTTPS_PROXY")
	want(t, set, "chat", "spec", "template", "metadata", "labels", "team")
	pod := at(set, "spec", "template", "spec")
	want(t, pod, "bucket-key", "containers", 0, "envFrom", 0, "secretRef", "name")
	want(t, pod, "fastpaca-tls", "volumes", 0, "secret", "secretName")
	want(t, pod, "keys", "volumes", 1, "name")
	want(t, pod, "/keys", "containers", 0, "volumeMounts", 2, "mountPath")
	// 40 s more than the 50.5 s of both times, rounded up.
	want(t, pod, 91, "terminationGracePeriodSeconds")
	require.Contains(t, at(pod, "containers", 0, "env"), object{"name": "FASTPACA_SHUTDOWN_TIMEOUT_MS", "value": "20000"})
	// The nodes themselves and the backup are always let in.
	from := at(all["NetworkPolicy/fastpaca"], "spec", "ingress", 0, "from")
	require.Len(t, from, 4)
	want(t, from, "fastpaca-backup", 3, "podSelector", "matchLabels", "app.kubernetes.io/name")
	want(t, from, "fastpaca", 0, "podSelector", "matchLabels", "app.kubernetes.io/instance")

	want(t, variables(t, objects(t, render(t, "replicas: 1"))["StatefulSet/fastpaca"]), "1", "FASTPACA_CLUSTER_SIZE")
}

func TestChartHasNoDefaultImageOrSecret(t *testing.T) {
	defaults := parse(t, read(t, chart+"/values.yaml"))
	want(t, defaults, "", "image", "repository")
	want(t, defaults, "", "secret", "existing")
	require.Equal(t, render(t, ""), render(t, ""), "a render makes something random")
	require.NotContains(t, render(t, ""), "kind: Secret")
}

// A secret that misspells api-key must not start an open cluster.
func TestChartRequiresTheAPIKey(t *testing.T) {
	f := func(values string, reference object) {
		env := at(podTemplates(objects(t, render(t, values)))["node"], "spec", "containers", 0, "env")
		require.Contains(t, env, object{"name": "FASTPACA_API_KEY", "valueFrom": object{"secretKeyRef": reference}})
	}
	f("secret: {existing: mine}", object{"name": "mine", "key": "api-key"})
	f(everything, object{"name": "mine", "key": "api-key", "optional": true})
}

func TestChartSchedulesBackups(t *testing.T) {
	pod := func(rendered string) any {
		return at(objects(t, rendered)["CronJob/fastpaca-backup"], "spec", "jobTemplate", "spec", "template")
	}
	require.NotContains(t, render(t, ""), "CronJob")
	toBucket := pod(render(t, everything))
	want(t, toBucket, "fastpaca-backup", "metadata", "labels", "app.kubernetes.io/name")
	require.Equal(t, []any{"backup", "s3://backups/chats", "--addr=https://fastpaca:4000", "--keep=48"}, at(toBucket, "spec", "containers", 0, "args"))

	rendered := render(t, "backup: {enabled: true, claim: backups}")
	want(t, pod(rendered), "backups", "spec", "volumes", 0, "persistentVolumeClaim", "claimName")
	out, err := conform(t, rendered)
	require.NoError(t, err, out)
	_, err = conform(t, strings.Replace(rendered, "restartPolicy", "restartPolice", 1))
	require.Error(t, err, "the schema accepts a misspelt field of the pod")

	out, err = helm(t, "", "backup: {enabled: true}", "template", "fastpaca", chart)
	require.Error(t, err)
	require.Contains(t, out, "set backup.s3.url or backup.claim")
}

func TestChartMovesMetrics(t *testing.T) {
	all := objects(t, render(t, everything))
	set := all["StatefulSet/fastpaca"]
	want(t, variables(t, set), ":9100", "FASTPACA_METRICS_LISTEN")
	want(t, set, 9100, "spec", "template", "spec", "containers", 0, "ports", 1, "containerPort")
	want(t, all["ServiceMonitor/fastpaca"], "metrics", "spec", "endpoints", 0, "port")
	want(t, all["Service/fastpaca-peers"], "metrics", "spec", "ports", 1, "name")
	require.Len(t, at(all["Service/fastpaca"], "spec", "ports"), 1)
	want(t, all["NetworkPolicy/fastpaca"], "prometheus", "spec", "ingress", 1, "from", 0, "podSelector", "matchLabels", "app")

	all = objects(t, render(t, "{metrics: {port: 0}, serviceMonitor: {enabled: true}}"))
	require.NotContains(t, variables(t, all["StatefulSet/fastpaca"]), "FASTPACA_METRICS_LISTEN")
	want(t, all["ServiceMonitor/fastpaca"], "http", "spec", "endpoints", 0, "port")
}

func TestChartPinsAndSpreads(t *testing.T) {
	pod := func(values string) any {
		return at(objects(t, render(t, values))["StatefulSet/fastpaca"], "spec", "template", "spec")
	}
	three := pod("replicas: 3")
	require.Regexp(t, `:v\d+\.\d+\.\d+$`, at(three, "containers", 0, "image"))
	want(t, three, 64, "topologySpreadConstraints", 0, "minDomains")
	require.Equal(t, three, pod("replicas: 64"), "scaling would restart the nodes")
	// Kubernetes rejects minDomains together with ScheduleAnyway.
	want(t, pod("spread: {machines: ScheduleAnyway}"), nil, "topologySpreadConstraints", 0, "minDomains")
}

// TestChartAsKubernetesYAML: the chart's defaults say the same as kubernetes.yaml.
func TestChartAsKubernetesYAML(t *testing.T) {
	made := objects(t, render(t, "secret: {existing: fastpaca}"))
	delete(made, "NetworkPolicy/fastpaca")
	// Labels that only the chart has.
	var plain func(v any)
	plain = func(v any) {
		switch v := v.(type) {
		case object:
			for _, label := range []string{"app.kubernetes.io/instance", "app.kubernetes.io/managed-by", "app.kubernetes.io/component", "helm.sh/chart"} {
				delete(v, label)
			}
			for _, member := range v {
				plain(member)
			}
		case []any:
			for _, member := range v {
				plain(member)
			}
		}
	}
	for _, o := range made {
		plain(o)
	}
	for _, o := range made {
		if o["kind"] == "Service" {
			delete(o["spec"].(object), "type") // ClusterIP is the default
		}
	}
	require.Equal(t, kubernetes(t), made)
}

func TestChartRefuses(t *testing.T) {
	for values, message := range map[string]string{
		"replicas: 2":                              "use 1, or 3 and more",
		"image: {repository: ''}":                  "set image.repository and image.tag",
		"secret: {existing: ''}":                   "set secret.existing=fastpaca",
		"replicas: three":                          "/replicas",
		"metrics: {port: 4000}":                    "/metrics/port",
		"networkPolicy: {scrapers: [{pods: a}]}":   "/networkPolicy/scrapers/0",
		"replica: 3":                               "replica",
		"settings: {FASTPACA_TAIL_KEPT: 5}":        "'/settings': additional properties 'FASTPACA_TAIL_KEPT'",
		"settings: {FASTPACA_ADVERTISE: 'a:1'}":    "FASTPACA_ADVERTISE",
		"resources: {limits: {memory: 4 GB}}":      "/resources/limits/memory",
		"resources: {limits: {memory: null}}":      "memory",
		"archive: {enabled: true}":                 "name a secret with the key DATABASE_URL",
		"archive: {enabled: true, adapter: s3}":    "name a bucket that exists",
		"archive: {adapter: mysql}":                "/archive/adapter",
		"archive: {s3: {endpoint: 'minio:9000'}}":  "/archive/s3/endpoint",
		"spread: {machines: Never}":                "/spread/machines",
		"shutdown: {delayMs: 5s}":                  "/shutdown/delayMs",
		"networkPolicy: {clients: [{pods: chat}]}": "/networkPolicy/clients/0",
	} {
		out, err := helm(t, "", values, "template", "fastpaca", chart)
		if err == nil || !strings.Contains(out, message) {
			t.Errorf("%s: %v, want %q in\n%s", values, err, message, out)
		}
	}
}

// TestChartSettings: settings accepts each variable that the chart does not set itself, and no
// other.
func TestChartSettings(t *testing.T) {
	var schema struct {
		Properties struct {
			Settings struct{ Properties map[string]any }
		}
	}
	require.NoError(t, json.Unmarshal([]byte(read(t, chart+"/values.schema.json")), &schema))
	// Those of the image, and one that a secret brings.
	set := map[string]any{"FASTPACA_LISTEN": nil, "FASTPACA_RAFT_DATA_DIR": nil, "DATABASE_URL": nil}
	for _, m := range regexp.MustCompile(`- name: (\w+)`).FindAllStringSubmatch(read(t, chart+"/templates/_env.tpl"), -1) {
		set[m[1]] = nil
	}
	free := []string{"GOGC", "GOMAXPROCS", "GOMEMLIMIT"}
	for _, m := range regexp.MustCompile("(?m)^\\| `([A-Z0-9_]+)` \\|").FindAllStringSubmatch(read(t, "../docs/configuration.md"), -1) {
		if _, ours := set[m[1]]; !ours {
			free = append(free, m[1])
		}
	}
	require.ElementsMatch(t, free, slices.Collect(maps.Keys(schema.Properties.Settings.Properties)))
}

// TestChartOverUpgrades renders the chart for a cluster where it is installed.
func TestChartOverUpgrades(t *testing.T) {
	answers := map[string]string{
		"/apis/apps/v1/namespaces/chats/statefulsets/fastpaca": `{"kind": "StatefulSet", "apiVersion": "apps/v1",
			"metadata": {"name": "fastpaca"}, "spec": {"replicas": 5}}`,
	}
	api := fakeAPI(t, answers)

	out, err := helm(t, api.URL, "replicas: 4", "template", "fastpaca", chart, "--dry-run=server")
	require.NoError(t, err, out)

	// A forgotten --set replicas=5 would take two nodes away at once.
	out, err = helm(t, api.URL, "", "template", "fastpaca", chart, "--dry-run=server")
	require.Error(t, err)
	require.Contains(t, out, "replicas is 3, and 5 nodes run: drain the last one, then go down to 4")
}

// fakeAPI serves the objects that the chart looks up, by their paths.
func fakeAPI(t *testing.T, stored map[string]string) *httptest.Server {
	answers := map[string]string{
		"/api/v1": `{"kind": "APIResourceList", "groupVersion": "v1", "resources": [
			{"name": "persistentvolumeclaims", "kind": "PersistentVolumeClaim", "namespaced": true, "verbs": ["list"]}]}`,
		"/apis/apps/v1": `{"kind": "APIResourceList", "groupVersion": "apps/v1", "resources": [
			{"name": "statefulsets", "kind": "StatefulSet", "namespaced": true, "verbs": ["get"]}]}`,
		"/apis/batch/v1": `{"kind": "APIResourceList", "groupVersion": "batch/v1", "resources": [
			{"name": "jobs", "kind": "Job", "namespaced": true, "verbs": ["get"]}]}`,
	}
	maps.Copy(answers, stored)
	api := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		answer, ok := answers[r.URL.Path]
		if !ok {
			w.WriteHeader(http.StatusNotFound)
			answer = `{"kind": "Status", "apiVersion": "v1", "status": "Failure", "reason": "NotFound", "code": 404}`
		}
		_, _ = w.Write([]byte(answer))
	}))
	t.Cleanup(api.Close)
	return api
}
