package gateway

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"net/http"
	"strconv"
	"strings"

	"github.com/fastpaca/context-store/client"
	"github.com/fastpaca/context-store/feature"
	"github.com/fastpaca/context-store/feature/conversations/items"
	"github.com/fastpaca/context-store/feature/core"
	"github.com/fastpaca/context-store/internal/jsonscan"
	"github.com/fastpaca/context-store/store/turn"
)

// A response is a run of messages in a context: its input items, then its output items. The last
// one has the record of the response in its metadata:
//
//	{"response":{"inputs":1,"outputs":2,"fields":{"id":"resp_...","model":...,"usage":...}}}
//
// So a response needs no index, and goes wherever its context goes: export, backup, TTL and purge.

const (
	responsePrefix = "resp_"
	// responseSearchMax bounds the messages after its id's seq among which a record is looked for.
	responseSearchMax = 4096
	// maxResponseItems is the most messages of a write, and so of a response.
	maxResponseItems = 1000
	// maxLoadedBytes bounds the stored items that one request holds in memory: those of a
	// response, or those that its input refers to. It is twice the largest write.
	maxLoadedBytes = 32 << 20
)

var errLargeItems = feature.Reject(http.StatusRequestEntityTooLarge, client.ErrTooLarge,
	"the stored items that this request needs have more than "+strconv.Itoa(maxLoadedBytes>>20)+
		" MiB; read them in pages with GET /v1/contexts/{id}/messages, or refer to fewer")

var errNoResponse = feature.Reject(http.StatusNotFound, codeNoResponse, "no response has this id, or it was deleted")

// responseID is the content of an id. Its text is the prefix, then in base64url:
//
//	version u8 = 1 | unique [12] | from uvarint | context id
type responseID struct {
	context string
	// from is a seq before the record. The id is sent before the turn is stored, and others may
	// append meanwhile.
	from   uint64
	unique [12]byte
}

const responseIDVersion = 1

func newResponseID(context string, from uint64) responseID {
	id := responseID{context: context, from: from}
	rand.Read(id.unique[:])
	return id
}

func (id responseID) String() string {
	raw := binary.AppendUvarint(append([]byte{responseIDVersion}, id.unique[:]...), id.from)
	return responsePrefix + base64.RawURLEncoding.EncodeToString(append(raw, id.context...))
}

func parseResponseID(text string) (id responseID, ok bool) {
	encoded, ok := strings.CutPrefix(text, responsePrefix)
	raw, err := base64.RawURLEncoding.DecodeString(encoded)
	if !ok || err != nil || len(raw) <= len(id.unique) || raw[0] != responseIDVersion {
		return id, false
	}
	raw = raw[1+copy(id.unique[:], raw[1:]):]
	from, n := binary.Uvarint(raw)
	if n <= 0 || n == len(raw) || from >= 1<<52 {
		return id, false
	}
	id.from, id.context = from, string(raw[n:])
	return id, true
}

// responseRecord returns the metadata of a response's last item.
func responseRecord(inputs, outputs int, fields jsonscan.Fields) []byte {
	record := jsonscan.Fields{{"inputs", encodeNumber(uint64(inputs))}, {"outputs", encodeNumber(uint64(outputs))}, {"fields", fields.Encode()}}
	return jsonscan.Fields{{"response", record.Encode()}}.Encode()
}

// storedResponse is a response that was found.
type storedResponse struct {
	store    core.Store
	context  string
	seq      uint64 // of its last item
	record   jsonscan.Fields
	declined bool
	info     *core.Info // of its context; set by openResponse
}

func (s *storedResponse) chat() core.Chat { return s.store.Chat(s.context) }

// findResponse looks a response up with the caller's rights to its context.
func findResponse(ctx context.Context, caller *feature.Caller, text string, view core.View) (*storedResponse, error) {
	id, ok := parseResponseID(text)
	if !ok {
		return nil, errNoResponse
	}
	store, err := delegateFor(ctx, caller, id.context)
	if err != nil {
		return nil, err
	}
	quoted := quote(id.String())
	for from, limit := id.from+1, uint64(4); from > 0 && limit <= responseSearchMax; limit *= 2 {
		page, err := store.Chat(id.context).Page(ctx, core.Range{View: view, From: from, Limit: limit})
		if err != nil {
			return nil, err
		}
		for _, m := range page.Messages {
			if record := m.Fields().Object("metadata").Object("response"); bytes.Equal(record.Object("fields").Get("id"), quoted) {
				return &storedResponse{store: store, context: id.context, seq: m.Seq, record: record, declined: turn.IsDeclined(m.JSON)}, nil
			}
		}
		from = page.NextSeq
	}
	return nil, errNoResponse
}

// openResponse finds the response id in a context that is not deleted. It also returns the live ones
// among its items: the output, or for a DELETE the input too.
func openResponse(r *http.Request, caller *feature.Caller, id string) (*storedResponse, []core.Message, error) {
	s, err := findResponse(r.Context(), caller, id, core.LiveSteps)
	if err == nil {
		s.info, err = s.chat().Describe(r.Context(), core.WithIncarnation)
	}
	hidden := err == nil && (s.info.Deleted() || caller.Owner.Admit(s.info) != nil)
	if feature.IsMissing(err) || hidden {
		err = errNoResponse
	}
	if err != nil {
		return nil, nil, err
	}
	count := s.record.Number("outputs")
	if r.Method == http.MethodDelete {
		count += s.record.Number("inputs")
	}
	stored, err := s.lastItems(r.Context(), count)
	if err != nil {
		return nil, nil, err
	}
	return s, stored, caller.Owner.Recheck(r.Context(), s.chat())
}

// lastItems returns the live ones among the last count items of the response. An item that was
// replaced has a later seq, and counts where it stands.
func (s *storedResponse) lastItems(ctx context.Context, count uint64) (list []core.Message, err error) {
	// The count comes from metadata, which a client can write.
	if count > maxResponseItems {
		return nil, errNoResponse
	}
	count = min(max(count, 1), s.seq)
	loaded := 0
	for m, err := range s.chat().Messages(ctx, core.Range{View: core.LiveJoined, From: s.seq + 1 - count, Limit: count}) {
		if err != nil {
			return nil, err
		}
		loaded += len(m.JSON)
		if loaded > maxLoadedBytes {
			return nil, errLargeItems
		}
		list = append(list, m)
		if m.Seq == s.seq {
			return list, nil
		}
	}
	return nil, errNoResponse // it was deleted just now
}

// asItem returns a stored message as an item of Responses.
func asItem(m core.Message) jsonscan.Fields {
	item, _ := items.Show(nil, m.JSON, m.Seq)
	return jsonscan.ParseFields(item).Without("metadata")
}

// retrieveResponse serves GET /v1/responses/{response_id}.
func retrieveResponse(w http.ResponseWriter, r *http.Request, caller *feature.Caller) error {
	if r.URL.Query().Get("stream") == "true" {
		return unsupported(`parameter "stream" is not supported, because it resumes a "background" response; follow the context's drafts instead`)
	}
	s, stored, err := openResponse(r, caller, r.PathValue("response_id"))
	if err != nil {
		return err
	}
	return feature.WriteJSON(w, http.StatusOK, s.withOutput(stored).Encode())
}

// withOutput returns the response object, given its stored output.
func (s *storedResponse) withOutput(stored []core.Message) jsonscan.Fields {
	var output [][]byte
	for _, m := range stored {
		output = append(output, asItem(m).Encode())
	}
	return s.record.Object("fields").With("output", jsonscan.AppendList(nil, output)).With("instructions", []byte("null")).With("tools", []byte("[]"))
}

// deleteResponse serves DELETE /v1/responses/{response_id}. It takes the items out of the live
// view. The one with the record goes last, so that a retry finds what is left.
func deleteResponse(w http.ResponseWriter, r *http.Request, caller *feature.Caller) error {
	s, stored, err := openResponse(r, caller, r.PathValue("response_id"))
	if err != nil {
		return err
	}
	chat := caller.Owner.Guard(s.chat())
	for _, m := range stored {
		if err := chat.DeleteMessage(r.Context(), core.Ref{Seq: m.Seq}); err != nil && !errors.Is(err, client.ErrMessageNotFound) {
			return err
		}
	}
	deleted := jsonscan.Fields{{"id", quote(r.PathValue("response_id"))}, {"object", quote("response")}, {"deleted", []byte("true")}}
	return feature.WriteJSON(w, http.StatusOK, deleted.Encode())
}

// listInputItems serves GET /v1/responses/{response_id}/input_items: the items of the conversation
// before the response's output.
func listInputItems(w http.ResponseWriter, r *http.Request, caller *feature.Caller) error {
	s, stored, err := openResponse(r, caller, r.PathValue("response_id"))
	if err != nil {
		return err
	}
	end, asked := asItem(stored[0]).Text("id"), r.URL.Query()
	query := core.ItemQuery{After: asked.Get("after"), Limit: asked.Get("limit"), Order: asked.Get("order")}
	if query.Order != "asc" && query.After == "" {
		query.After = items.IDOfSeq(s.seq + 1 - min(s.record.Number("outputs"), s.seq))
	}
	page, more, err := s.chat().Items(r.Context(), query)
	if err == nil {
		err = caller.Owner.Recheck(r.Context(), s.chat())
	}
	if err != nil {
		return err
	}
	var list [][]byte
	var first, last string
	for _, text := range page {
		item := jsonscan.ParseFields(text)
		if item.Text("id") == end && query.Order == "asc" {
			more = false
			break
		}
		last = item.Text("id")
		first = cmp.Or(first, last)
		list = append(list, item.Without("metadata").Encode())
	}
	dst := append([]byte(`{"object":"list","data":[`), bytes.Join(list, []byte{','})...)
	return feature.WriteJSON(w, http.StatusOK, items.EndList(dst, first, last, more))
}
