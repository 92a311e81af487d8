package script

import (
	"encoding/json"
	"os"
	"slices"
	"testing"
)

// earlierPackages returns the packages that replace those of the lock file, as NAME@VERSION. Under
// make test-earlier they are the earlierDependencies of package.json, which applications still use.
func earlierPackages(t testing.TB) []string {
	t.Helper()
	if os.Getenv("FASTPACA_TEST_EARLIER") == "" {
		return nil
	}
	text, err := os.ReadFile("package.json")
	must(t, err)
	var manifest struct{ EarlierDependencies map[string]string }
	must(t, json.Unmarshal(text, &manifest))
	var packages []string
	for name, version := range manifest.EarlierDependencies {
		packages = append(packages, name+"@"+version)
	}
	slices.Sort(packages)
	return packages
}
