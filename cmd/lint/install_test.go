package lint

import (
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"
)

// With cgo, the server cannot raise its timer slack.
func TestDocumentedBuildsAreStatic(t *testing.T) {
	build := regexp.MustCompile("(CGO_ENABLED=0 )?go (install|build|run) [^`\n]*cmd/fastpaca[`@\\s]")
	found := 0
	for name, text := range manual(t) {
		for _, command := range build.FindAllStringSubmatch(text, -1) {
			require.NotEmpty(t, command[1], "%s: put CGO_ENABLED=0 before %s", name, command[0])
			found++
		}
	}
	require.Positive(t, found)
}
