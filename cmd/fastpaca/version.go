package main

import (
	"context"
	"fmt"
	"runtime/debug"

	"github.com/urfave/cli/v3"
)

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

// release returns the version that the linker has set, or else the module's, such as v1.2.3 after
// `go install github.com/fastpaca/context-store/cmd/fastpaca@v1.2.3`.
func release(linked string, info *debug.BuildInfo) string {
	// Go names a module without a version "(devel)": a build in a checkout, without its history.
	if v := info.Main.Version; linked == unnamed && v != "" && v != "(devel)" {
		return v
	}
	return linked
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
