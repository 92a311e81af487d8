package transfer

import (
	"io"
	"os"
	"testing"

	"github.com/fastpaca/context-store/cmd/fastpaca/cmdline"
	"github.com/fastpaca/context-store/internal/testkit/suite"
)

func TestMain(m *testing.M) {
	suite.CollectLess()
	os.Exit(m.Run())
}

// Import runs fastpaca import and returns its exit code.
func Import(args []string, stdout, stderr io.Writer) int {
	return cmdline.Run(cmdline.Root(stdout, stderr, ImportCommand()), append([]string{"import"}, args...))
}

// Export runs fastpaca export and returns its exit code.
func Export(args []string, stdout, stderr io.Writer) int {
	return cmdline.Run(cmdline.Root(stdout, stderr, ExportCommand()), append([]string{"export"}, args...))
}
