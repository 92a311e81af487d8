package main

import (
	"context"
	"fmt"
	"regexp"
	"runtime/debug"

	"github.com/urfave/cli/v3"
)

// nextRelease is the release that this source becomes. TestOneVersion lists where else it is stated.
const nextRelease = "v0.13.0"

// unnamed is the version of a build that neither the Makefile nor Go's module system has named.
const unnamed = "dev"

// version is the release of this binary, in every answer, log line and metric that names one. The
// Makefile sets it (-ldflags -X main.version=...); otherwise it is the version of the module.
var version = unnamed

func init() {
	if info, ok := debug.ReadBuildInfo(); ok {
		version = release(version, info)
	}
}

// untagged matches the name of a commit that no tag precedes, from git describe (abcdef0-dirty) or
// from Go (v0.0.0-20260101120000-abcdef012345+dirty).
var untagged = regexp.MustCompile(`^(?:v0\.0\.0-\d{14}-)?([0-9a-f]{7,40})([-+]dirty)?$`)

// release returns the version that the linker has set, or else the module's, such as v1.2.3 after
// `go install github.com/fastpaca/context-store/cmd/fastpaca@v1.2.3`. A build without a tag is
// nextRelease with its commit, such as v1.2.3-dev+abcdef0.
func release(linked string, info *debug.BuildInfo) string {
	name := linked
	if name == unnamed {
		name = info.Main.Version
	}
	// Go names a module without a version "(devel)": a build in a checkout, without its history.
	if name == "" || name == "(devel)" {
		return nextRelease + "-dev"
	}
	match := untagged.FindStringSubmatch(name)
	if match == nil {
		return name
	}
	name = nextRelease + "-dev+" + match[1]
	if match[2] != "" {
		name += ".dirty"
	}
	return name
}

func versionCommand() *cli.Command {
	return &cli.Command{
		Name: "version", Aliases: []string{"--version", "-v"}, Usage: "print the version", SkipFlagParsing: true,
		Action: func(_ context.Context, cmd *cli.Command) error {
			fmt.Fprintln(cmd.Writer, "fastpaca", version)
			return nil
		},
	}
}
