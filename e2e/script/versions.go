package script

import (
	"encoding/json"
	"os"
	"slices"
	"strings"
	"testing"
)

// latestVariable turns the pins off. Its value names the run, so that each one installs again.
const latestVariable = "FASTPACA_TEST_LATEST"

// otherPackages returns the packages that replace those of the lock file, as NAME@VERSION. Under
// make test-earlier they are the earlierDependencies of package.json, which applications still use.
// Under make test-latest they are the latest releases.
func otherPackages(t testing.TB) []string {
	t.Helper()
	text, err := os.ReadFile("package.json")
	must(t, err)
	var manifest struct{ Dependencies, EarlierDependencies map[string]string }
	must(t, json.Unmarshal(text, &manifest))
	var versions map[string]string
	switch {
	case os.Getenv("FASTPACA_TEST_EARLIER") != "":
		versions = manifest.EarlierDependencies
	case os.Getenv(latestVariable) != "":
		versions = unpinned(manifest.Dependencies)
	}
	var packages []string
	for name, version := range versions {
		packages = append(packages, name+"@"+version)
	}
	slices.Sort(packages)
	return packages
}

// unpinned returns the dependencies at their latest releases.
func unpinned(pinned map[string]string) map[string]string {
	versions := map[string]string{}
	for name := range pinned {
		versions[name] = "latest"
	}
	for alias, version := range pinned {
		target, isAlias := strings.CutPrefix(version, "npm:")
		if !isAlias {
			continue
		}
		name := target[:strings.LastIndex(target, "@")]
		versions[alias] = "npm:" + name + "@latest"
		// The tests use two major versions of such a package, such as ai 6 beside the alias ai7.
		if older, isInstalled := pinned[name]; isInstalled {
			versions[name] = "^" + older
		}
	}
	return versions
}
