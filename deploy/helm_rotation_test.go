package deploy

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestChartRotatesSecretsAndTLS(t *testing.T) {
	set := objects(t, render(t, "tls: {secret: files, mode: require}"))["StatefulSet/fastpaca"]
	want(t, variables(t, set), "require", "FASTPACA_TLS_MODE")
	env := at(set, "spec", "template", "spec", "containers", 0, "env")
	for variable, key := range map[string]string{
		"FASTPACA_CLUSTER_SECRET_PREVIOUS": "cluster-secret-previous", "FASTPACA_RETIRED_SECRETS": "retired-secrets",
	} {
		reference := object{"name": "fastpaca", "key": key, "optional": true}
		require.Contains(t, env, object{"name": variable, "valueFrom": object{"secretKeyRef": reference}})
	}

	for values, message := range map[string]string{
		"tls: {mode: require}": "needs tls.secret",
		"{tls: {secret: files, mode: require}, metrics: {port: 0}}": "metrics.port",
	} {
		out, err := helm(t, "", values, "template", "fastpaca", chart)
		require.Error(t, err)
		require.Contains(t, out, message)
	}
}

// Kubernetes updates the files of a mounted secret, but not variables.
func TestChartMountsTheArchiveLogin(t *testing.T) {
	f := func(values, variable, path string) {
		t.Helper()
		rendered := render(t, values)
		out, err := conform(t, rendered)
		require.NoError(t, err, out)
		set := objects(t, rendered)["StatefulSet/fastpaca"]
		want(t, variables(t, set), path, variable)
		pod := at(set, "spec", "template", "spec")
		want(t, pod, nil, "containers", 0, "envFrom")
		want(t, pod, "/archive-login", "containers", 0, "volumeMounts", 1, "mountPath")
		want(t, pod, "login", "volumes", 0, "secret", "secretName")
	}
	f("archive: {enabled: true, secret: login, mountSecret: true}", "DATABASE_URL_FILE", "/archive-login/DATABASE_URL")
	f("archive: {enabled: true, adapter: s3, s3: {bucket: chats}, secret: login, mountSecret: true}",
		"AWS_SECRET_ACCESS_KEY_FILE", "/archive-login/AWS_SECRET_ACCESS_KEY")
}
