package conversations

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"time"
	"unicode/utf8"

	"github.com/fastpaca/context-store/client"
	"github.com/fastpaca/context-store/feature"
	"github.com/fastpaca/context-store/internal/jsonscan"
)

// OpenAI's limits for the metadata of a conversation.
const (
	metadataPairs = 16
	metadataKey   = 64  // characters
	metadataValue = 512 // characters
)

// conversation holds the fields of a context that this API needs.
type conversation struct {
	Status          string          `json:"status"`
	Created         time.Time       `json:"created_at"`
	Metadata        json.RawMessage `json:"metadata"`
	MetadataVersion *uint64         `json:"metadata_version"` // nil until all nodes know it
}

// read returns a conversation. One that was deleted is not found.
func read(r *http.Request, store *client.Client, id string) (c conversation, err error) {
	err = store.Do(r.Context(), client.Request{Path: feature.ContextPath(id, "")}, &c)
	if err == nil && c.Status == "tombstoned" {
		err = feature.Reject(http.StatusNotFound, client.ErrNotFound, "the conversation was deleted")
	}
	return c, err
}

// respond writes the current state of a conversation.
func respond(w http.ResponseWriter, r *http.Request, store *client.Client, id string) error {
	c, err := read(r, store, id)
	if err != nil {
		return err
	}
	dst := append(jsonscan.AppendQuoted([]byte(`{"id":`), id), `,"object":"conversation","created_at":`...)
	dst = append(strconv.AppendInt(dst, c.Created.Unix(), 10), `,"metadata":`...)
	return feature.WriteJSON(w, http.StatusOK, append(append(dst, c.Metadata...), '}'))
}

// retrieve serves GET /v1/conversations/{id}.
func retrieve(w http.ResponseWriter, r *http.Request, store *client.Client) error {
	return respond(w, r, store, r.PathValue("id"))
}

// checkMetadata returns an error unless OpenAI would accept the metadata.
func checkMetadata(metadata []byte) error {
	var pairs map[string]*string
	fits := json.Unmarshal(metadata, &pairs) == nil && len(pairs) <= metadataPairs
	for key, value := range pairs {
		fits = fits && value != nil &&
			utf8.RuneCountInString(key) <= metadataKey && utf8.RuneCountInString(*value) <= metadataValue
	}
	if fits {
		return nil
	}
	return badRequest("invalid_metadata", fmt.Sprintf(`field "metadata" must be an object with at most %d strings, `+
		`names of at most %d characters and values of at most %d`, metadataPairs, metadataKey, metadataValue))
}

// create serves POST /v1/conversations. The items are written first, so that rejected items leave
// no conversation behind.
func create(w http.ResponseWriter, r *http.Request, store *client.Client) error {
	metadata, list, err := readFields(r)
	if err != nil {
		return err
	}
	if metadata == nil || string(metadata) == "null" {
		metadata = []byte(`{}`)
	}
	if err := checkMetadata(metadata); err != nil {
		return err
	}
	id := feature.Prefix(r.Context()) + "conv_" + feature.RandomHex(24)
	sent, err := readItems(r, id, list, 0)
	if err != nil {
		return err
	}
	settings := slices.Concat([]byte(`{"metadata":`), metadata, []byte{'}'})
	if len(sent.ids) == 0 {
		err = call(r, store, http.MethodPost, id, "/create", settings)
	} else if err = call(r, store, http.MethodPost, id, "/messages?create=true", sent.body("")); err == nil && len(metadata) > len(`{}`) {
		err = call(r, store, http.MethodPatch, id, "/metadata", settings)
	}
	if err != nil {
		return err
	}
	return respond(w, r, store, id)
}

// update serves POST /v1/conversations/{id}, which replaces the metadata.
func update(w http.ResponseWriter, r *http.Request, store *client.Client) error {
	metadata, _, err := readFields(r)
	if err != nil {
		return err
	}
	if metadata == nil {
		return badRequest("invalid_metadata", `the body must have a field "metadata", which replaces all existing metadata`)
	}
	if err := checkMetadata(metadata); err != nil {
		return err
	}
	id := r.PathValue("id")
	c, err := read(r, store, id)
	if err != nil {
		return err
	}
	text := appendReplacement([]byte(`{"metadata":`), c.Metadata, metadata)
	if c.MetadataVersion != nil {
		// Without the precondition, a field that is set in the meantime would stay.
		text = strconv.AppendUint(append(text, `,"if_metadata_version":`...), *c.MetadataVersion, 10)
	}
	if err := call(r, store, http.MethodPatch, id, "/metadata", append(text, '}')); err != nil {
		return err
	}
	return respond(w, r, store, id)
}

// appendReplacement appends what makes metadata of the old ones, when it is merged into them. Both
// are JSON objects; metadata may also be null.
func appendReplacement(dst, old, metadata []byte) []byte {
	began := len(dst)
	add := func(name, value []byte) {
		dst = append(append(append(append(dst, ','), name...), ':'), value...)
	}
	kept := map[string]bool{}
	for m := jsonscan.Object(metadata, 0); m.Next(); {
		kept[string(jsonscan.Text(nil, m.Key()))] = true
		add(m.Key(), m.Value())
	}
	for m := jsonscan.Object(old, 0); m.Next(); m.Value() {
		if !kept[string(jsonscan.Text(nil, m.Key()))] {
			add(m.Key(), []byte("null"))
		}
	}
	if len(dst) == began {
		return append(dst, `{}`...)
	}
	dst[began] = '{'
	return append(dst, '}')
}

// remove serves DELETE /v1/conversations/{id}. That API promises to keep the items of a deleted
// conversation, so this is a soft delete.
func remove(w http.ResponseWriter, r *http.Request, store *client.Client) error {
	id := r.PathValue("id")
	if _, err := read(r, store, id); err != nil {
		return err
	}
	if err := call(r, store, http.MethodDelete, id, "", nil); err != nil {
		return err
	}
	dst := jsonscan.AppendQuoted([]byte(`{"id":`), id)
	return feature.WriteJSON(w, http.StatusOK, append(dst, `,"object":"conversation.deleted","deleted":true}`...))
}
