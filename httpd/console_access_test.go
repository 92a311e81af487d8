package httpd

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestConsoleLearnsWhatItsKeyMayDo(t *testing.T) {
	require.JSONEq(t, `{"role":"admin"}`, newRig(t).ok(200, "GET", consoleAccessPath, ""))

	g := newRig(t, withKeys(t, "reader read", "shop write shop:"))
	g.refused(401, "unauthorized", "GET", consoleAccessPath, "")
	g.with("wrong").refused(401, "unauthorized", "GET", consoleAccessPath, "")
	require.JSONEq(t, `{"role":"read"}`, g.with("reader").ok(200, "GET", consoleAccessPath, ""))
	require.JSONEq(t, `{"role":"write","prefix":"shop:"}`, g.with("shop").ok(200, "GET", consoleAccessPath, ""))

	onEveryKindOfNode(t, func(t *testing.T, g *rig) {
		page := g.with(g.token(`{"metadata":{"user":17},"scopes":["view","send"]}`))
		require.JSONEq(t, `{"scopes":["send","view"],"metadata":{"user":"17"}}`, page.ok(200, "GET", consoleAccessPath, ""))
	})
}
