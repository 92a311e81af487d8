package browser

import (
	"os"
	"os/exec"
	"regexp"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/archive/testserver"
	"github.com/fastpaca/context-store/httpd/access"
	"github.com/fastpaca/context-store/internal/testkit/suite"
)

// TestBackEndsSignTokens runs the lines that docs/browsers.md shows.
func TestBackEndsSignTokens(t *testing.T) {
	suite.Need(t, suite.Browser)
	const secret = "a secret of at least thirty-two bytes"
	page, err := os.ReadFile("../../docs/browsers.md")
	require.NoError(t, err)
	tokens := access.NewTokens(access.Config{Secrets: []string{secret}, Now: time.Now})
	for _, c := range []struct{ program, debian, option, before, fence, after string }{
		{"node", "nodejs", "-e", "const secret = process.argv[1]\n", "js\nconst part", "\nconsole.log(token)"},
		{"python3", "python3", "-c", "import base64, hmac, json, time, sys\nsecret = sys.argv[1].encode()\n", "python\npart", "\nprint(token)"},
	} {
		program, err := testserver.Program(c.debian, c.program)
		require.NoError(t, err)
		lines := regexp.MustCompile("(?s)```" + c.fence + ".*?```").FindString(string(page))
		require.NotEmpty(t, lines)
		lines = regexp.MustCompile("(?s)```[a-z]+\n(.*)\n```").FindStringSubmatch(lines)[1]
		out, err := exec.Command(program, c.option, c.before+lines+c.after, secret).CombinedOutput()
		require.NoError(t, err, "%s", out)
		grant, err := tokens.Check(string(out[:len(out)-1]))
		require.NoError(t, err, "%s", out)
		require.Equal(t, []string{"chat-7"}, grant.Contexts)
		require.Equal(t, access.View, grant.Scopes)
		require.WithinDuration(t, time.Now().Add(15*time.Minute), grant.Ends, 5*time.Minute)
	}
}
