package conversations_test

import (
	"encoding/json"
	"fmt"
	"strings"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/cmd/fastpaca/node/testnode"
)

// conversationRig is a conversation as the packages of OpenAI see it.
type conversationRig struct {
	*testnode.Rig
	id, base string
}

func conversationOn(g *testnode.Rig, body string) *conversationRig {
	t := g.T
	t.Helper()
	var c struct{ ID string }
	require.NoError(t, json.Unmarshal([]byte(g.Want(200, "POST", "/v1/conversations", body)), &c))
	return &conversationRig{g, c.ID, "/v1/conversations/" + c.ID}
}

type itemPage struct {
	Object  string
	Data    []map[string]any
	FirstID *string `json:"first_id"`
	LastID  *string `json:"last_id"`
	HasMore bool    `json:"has_more"`
}

func (c *conversationRig) page(body string) (p itemPage) {
	c.T.Helper()
	require.NoError(c.T, json.Unmarshal([]byte(body), &p))
	require.Equal(c.T, "list", p.Object)
	if len(p.Data) == 0 {
		require.Nil(c.T, p.FirstID)
		require.Nil(c.T, p.LastID)
		return p
	}
	require.Equal(c.T, p.Data[0]["id"], *p.FirstID)
	require.Equal(c.T, p.Data[len(p.Data)-1]["id"], *p.LastID)
	return p
}

func (c *conversationRig) add(items ...string) itemPage {
	c.T.Helper()
	return c.page(c.Want(200, "POST", c.base+"/items", `{"items":[`+strings.Join(items, ",")+`]}`))
}

func (c *conversationRig) list(query string) itemPage {
	c.T.Helper()
	return c.page(c.Want(200, "GET", c.base+"/items"+query, ""))
}

// fails is Rejected for an error in OpenAI's form.
func (c *conversationRig) fails(status int, code, method, path, body string, headers ...string) testnode.Result {
	c.T.Helper()
	a := c.Do(method, path, body, headers...)
	require.Equal(c.T, status, a.Status, a.Text)
	var e struct{ Error map[string]any }
	require.NoError(c.T, json.Unmarshal([]byte(a.Text), &e), a.Text)
	require.Equal(c.T, code, e.Error["code"], a.Text)
	require.NotEmpty(c.T, e.Error["message"])
	require.Contains(c.T, e.Error, "param")
	require.Equal(c.T, "invalid_request_error", e.Error["type"])
	return a
}

// textOf returns the first text of an item.
func textOf(item map[string]any) string {
	return item["content"].([]any)[0].(map[string]any)["text"].(string)
}

func userItem(text string) string { return fmt.Sprintf(`{"role":"user","content":%q}`, text) }
