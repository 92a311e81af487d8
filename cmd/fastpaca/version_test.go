package main

import (
	"os"
	"regexp"
	"runtime/debug"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestRelease(t *testing.T) {
	f := func(want, linked, module string) {
		t.Helper()
		require.Equal(t, want, release(linked, &debug.BuildInfo{Main: debug.Module{Version: module}}))
	}
	f("v1.2.3", "dev", "v1.2.3")
	f("v1.2.3-4-gabcdef0", "v1.2.3-4-gabcdef0", "v1.2.3")
	f("v1.2.3-4-gabcdef0", "v1.2.3-4-gabcdef0", "(devel)")
	f("our-build", "our-build", "")
	f(nextRelease+"-dev", "dev", "(devel)")
	f(nextRelease+"-dev", "dev", "")
	f(nextRelease+"-dev+abcdef0", "abcdef0", "(devel)")
	f(nextRelease+"-dev+1234567.dirty", "1234567-dirty", "")
	f(nextRelease+"-dev+abcdef012345.dirty", "dev", "v0.0.0-20260101120000-abcdef012345+dirty")
}

func TestOneVersion(t *testing.T) {
	for file, statement := range map[string]string{
		"CHANGELOG.md":                        "\n## X\n",
		"deploy/helm/fastpaca/Chart.yaml":     "\nversion: X\n(#.*\n)*appVersion: vX\n",
		"deploy/kubernetes.yaml":              "REGISTRY/fastpaca:vX\n",
		"deploy/package/version.sh":           "printf 'X-dev",
		"docs/clients.md":                     "fastpaca-X.tgz",
		"sdk/typescript/README.md":            "fastpaca-X.tgz",
		"sdk/python/src/fastpaca/_version.py": `VERSION = "X"`,
		"sdk/typescript/package.json":         `"version": "X"`,
	} {
		text, err := os.ReadFile("../../" + file)
		require.NoError(t, err)
		pattern := strings.ReplaceAll(statement, "X", regexp.QuoteMeta(nextRelease[1:]))
		require.True(t, regexp.MustCompile(pattern).Match(text), "%s lacks %q", file, pattern)
	}
}
