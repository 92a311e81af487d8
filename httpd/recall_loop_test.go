package httpd

import (
	"encoding/json"
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/store/search"
)

// toolLoop is a model that works on one question. Like Claude, it rejects a thinking block unless
// the request before it is the one that it was signed with.
type toolLoop struct {
	*chatRig
	cluster *testCluster
	query   string
	signed  []string // by signature: the request before the block
	reads   int
}

func newToolLoop(t *testing.T, query string) *toolLoop {
	cluster := newTestCluster(t, 3)
	g := cluster.nodes[1]
	g.chatWith("other", `{"user":"u7"}`, "My dog likes carrots.")
	g.chatWith("noise", `{"user":"u7"}`, "a", "b", "c")
	g.chatWith("stranger", `{"user":"u8"}`, "Biscuit the dog and carrots")
	texts := []string{"My dog is Biscuit.", "Noted."}
	for i := range 80 {
		texts = append(texts, fmt.Sprint("Small talk ", i, [...]string{" on a name.", " on a dog.", "."}[i%3], strings.Repeat(" Yes.", i%4)))
	}
	texts[62] = "Biscuit and carrots." // in the window, far from its start
	c := g.chatWith("c", `{"user":"u7"}`, append(texts, "Is Biscuit the name of my dog, and what about carrots?")...)
	// This leaves room for a few steps without a cut.
	c.post("/summaries", `{"through_seq":60,"messages":[{"role":"user","content":"So far: talk."}]}`, 200)
	return &toolLoop{chatRig: c, cluster: cluster, query: query}
}

var (
	quotationText = regexp.MustCompile(`"Earlier messages(?:[^"\\]|\\.)*"`)
	thinkingBlock = regexp.MustCompile(`\{"type":"thinking","thinking":"Hm.","signature":"(\d+)"\}`)
)

// step reads the window through the next node, and appends a tool call and a result of so many
// words. It returns the quotation and the number of thinking blocks that it has read.
func (l *toolLoop) step(words int) (quotation string, thoughts int) {
	l.t.Helper()
	l.reads++
	var w struct {
		Messages json.RawMessage
		Used     int `json:"used_tokens"`
	}
	body := l.cluster.nodes[l.reads%3].do("GET", l.base+"/context?format=anthropic&budget_tokens=900&recall_tokens=300&"+l.query, "").want(l.t, 200)
	require.NoError(l.t, json.Unmarshal([]byte(body), &w))
	require.LessOrEqual(l.t, w.Used, 900)
	request := strings.TrimSuffix(string(w.Messages), "]")
	for _, at := range thinkingBlock.FindAllStringSubmatchIndex(request, -1) {
		var n int
		fmt.Sscan(request[at[2]:at[3]], &n)
		require.Equal(l.t, l.signed[n]+`,{"role":"assistant","content":[`, request[:at[0]], "invalid signature")
		thoughts++
	}
	n := len(l.signed)
	l.signed = append(l.signed, request)
	l.post("/messages", fmt.Sprintf(`{"messages":[{"role":"assistant","content":[{"type":"thinking","thinking":"Hm.","signature":"%d"},`+
		`{"type":"tool_use","id":"t%d","name":"f","input":{}}]},{"role":"user","content":[{"type":"tool_result","tool_use_id":"t%d","content":"%s"}]}]}`,
		n, n, n, strings.Repeat("dog ", words)), 201)
	return quotationText.FindString(request), thoughts
}

func TestQuotationOutlastsChangesInAToolLoop(t *testing.T) {
	summary := func(through int, role string) func(*toolLoop) {
		return func(l *toolLoop) {
			l.post("/summaries", fmt.Sprintf(`{"through_seq":%d,"messages":[{"role":"%s","content":"So far: pets."}]}`, through, role), 200)
		}
	}
	for name, change := range map[string]func(*toolLoop){
		"nothing": func(*toolLoop) {},
		"cut":     func(l *toolLoop) { l.step(150); l.step(150); l.step(150) },
		"removal": func(l *toolLoop) { l.steps("remove m61; remove m62") },
		"edit":    func(l *toolLoop) { l.steps("put m61 carrots") },
		"purge":   func(l *toolLoop) { l.steps("purge m61; purge m62") },
		"purge of another context": func(l *toolLoop) {
			l.do("POST", "/v1/contexts/noise/purge", "").want(l.t, 202)
		},
		"new member of the scope": func(l *toolLoop) {
			l.do("PUT", "/v1/contexts/stranger", `{"metadata":{"user":"u7"}}`).want(l.t, 200)
		},
		"usage":                         func(l *toolLoop) { l.post("/usage", `{"used_tokens":500,"input_tokens":800}`, 200) },
		"summary":                       summary(70, "user"),
		"summary of the question":       summary(85, "user"),
		"summary without a user's turn": summary(85, "system"),
	} {
		t.Run(name, func(t *testing.T) {
			l := newToolLoop(t, "recall_scope=user")
			first, _ := l.step(1)
			require.Contains(t, first, "My dog is Biscuit")
			require.Contains(t, first, "likes carrots")
			l.step(1)
			change(l)
			for range 3 {
				got, thoughts := l.step(1)
				require.Equal(t, first, got)
				if name == "nothing" || strings.Contains(name, "another") {
					require.Equal(t, len(l.signed)-1, thoughts)
				}
			}
		})
	}
}

func TestQuotationLosesRemovedText(t *testing.T) {
	const own, other = "My dog is Biscuit", "likes carrots"
	for name, c := range map[string]struct {
		change func(*toolLoop)
		gone   string
	}{
		"remove": {func(l *toolLoop) { l.steps("remove m1") }, own},
		"purge":  {func(l *toolLoop) { l.steps("purge m1") }, own},
		"edit":   {func(l *toolLoop) { l.steps("put m1 Rex") }, own},
		"delete": {func(l *toolLoop) { l.do("DELETE", "/v1/contexts/other", "").want(l.t, 204) }, other},
		"new owner": {func(l *toolLoop) {
			l.do("PUT", "/v1/contexts/other", `{"metadata":{"user":"u8"}}`).want(l.t, 200)
		}, other},
		"recreate": {func(l *toolLoop) {
			l.do("POST", "/v1/contexts/other/purge", "").want(l.t, 202)
			l.chatWith("other", `{"user":"u8"}`, "Nobody likes carrots.")
		}, other},
	} {
		t.Run(name, func(t *testing.T) {
			l := newToolLoop(t, "recall_scope=user")
			first, _ := l.step(1)
			require.Contains(t, first, c.gone)
			l.step(1)
			c.change(l)
			second, thoughts := l.step(1)
			require.NotContains(t, second, c.gone)
			require.NotEmpty(t, second)
			require.Zero(t, thoughts)
			for i := 1; i < 3; i++ {
				got, thoughts := l.step(1)
				require.Equal(t, second, got)
				require.Equal(t, i, thoughts, "thinking since the change stays")
			}
		})
	}
}

func TestThinkingStaysValidWithoutAPin(t *testing.T) {
	for script, kept := range map[string]int{"": 2, "remove m1": 0} {
		l := newToolLoop(t, "")
		l.step(1)
		l.step(1)
		if script != "" {
			l.steps(script)
		}
		for _, node := range l.cluster.nodes {
			node.s.search = search.New(node.s.store, nil) // as after a restart
		}
		for i := range 2 {
			_, thoughts := l.step(1)
			require.Equal(t, kept+i, thoughts, script)
		}
	}
}

func TestNextQuestionGetsItsOwnQuotation(t *testing.T) {
	l := newToolLoop(t, "recall_scope=user")
	l.step(1)
	l.post("/messages", `{"messages":[{"role":"assistant","content":"Yes."},{"role":"user","content":"Thanks."},
		{"role":"assistant","content":"Welcome."},{"role":"user","content":"Carrots?"}]}`, 201)
	got, _ := l.step(1)
	require.Contains(t, got, "likes carrots")
	require.NotContains(t, got, "My dog is Biscuit")
}
