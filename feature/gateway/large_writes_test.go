package gateway

import (
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/fastpaca/context-store/feature/core"
	"github.com/fastpaca/context-store/feature/core/coretest"
	"github.com/fastpaca/context-store/internal/jsonscan"
)

func TestTurnThatIsTooLargeForOneWrite(t *testing.T) {
	const limit = 50_000
	text := func(size int) string { return `{"role":"user","content":"` + strings.Repeat("a", size) + `"}` }
	scan := `{"role":"user","content":[{"type":"image_url","image_url":{"url":"` + strings.Repeat("a", limit) + `"}}]}`
	cases := []struct {
		name     string
		messages []string
		writes   []int // the messages of each one that succeeds
		err      error
	}{
		{"many", slices.Repeat([]string{text(1)}, maxWriteMessages+1), []int{maxWriteMessages, 1}, nil},
		{"large", slices.Repeat([]string{text(limit / 3)}, 3), []int{2, 1}, nil},
		{"a file", []string{scan, text(1)}, []int{1, 1}, errPartlyStored},
		{"a text", []string{text(limit), text(1)}, []int{1}, errPartlyStored},
	}
	for _, c := range cases {
		var writes []int
		store := coretest.Script(func(r *http.Request) (int, string) {
			body, _ := io.ReadAll(r.Body)
			if len(body) > limit {
				return http.StatusRequestEntityTooLarge, `{"error":"payload_too_large","message":"-"}`
			}
			fields := jsonscan.ParseFields(body)
			isFirst := len(writes) == 0
			assert.Equal(t, isFirst, fields.Get("if_version") != nil, "%s: only the first write has the precondition", c.name)
			writes = append(writes, len(jsonscan.List(fields.Get("messages"))))
			return http.StatusCreated, "{}"
		}).Store()
		x := &pendingTurn{store: store, id: "c", key: "k"}
		messages := jsonscan.List(fmt.Append(nil, "[", strings.Join(c.messages, ","), "]"))
		err := x.writeAll(t.Context(), x.chat(), core.Write{IfVersion: new(uint64(4))}, messages)
		assert.Equal(t, c.err, err, c.name)
		assert.Equal(t, c.writes, writes, c.name)
	}
}

func TestMessagesThatFitOneWrite(t *testing.T) {
	large := make([]byte, leastWriteBytes+1)
	half := large[:leastWriteBytes/2]
	assert.Equal(t, 2, countFitting([][]byte{half, half}, leastWriteBytes))
	assert.Equal(t, 2, countFitting([][]byte{half, half, large[:1]}, leastWriteBytes))
	assert.Equal(t, 1, countFitting([][]byte{large, half}, leastWriteBytes))
}
