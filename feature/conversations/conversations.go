package conversations

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strconv"
	"unicode/utf8"

	"github.com/fastpaca/context-store/client"
	"github.com/fastpaca/context-store/feature"
	"github.com/fastpaca/context-store/feature/core"
	"github.com/fastpaca/context-store/internal/jsonscan"
)

// OpenAI's limits for the metadata of a conversation.
const (
	metadataPairs = 16
	metadataKey   = 64  // characters
	metadataValue = 512 // characters
)

// read returns a conversation. One that was deleted is not found.
func read(r *http.Request, chat core.Chat) (*core.Info, error) {
	c, err := chat.Describe(r.Context(), core.Plain)
	if err == nil && c.Deleted() {
		err = feature.Reject(http.StatusNotFound, client.ErrNotFound, "the conversation was deleted")
	}
	return c, err
}

// respond writes the current state of a conversation.
func respond(w http.ResponseWriter, r *http.Request, chat core.Chat) error {
	c, err := read(r, chat)
	if err != nil {
		return err
	}
	dst := append(jsonscan.AppendQuoted([]byte(`{"id":`), chat.ID), `,"object":"conversation","created_at":`...)
	dst = append(strconv.AppendInt(dst, c.CreatedAt.Unix(), 10), `,"metadata":`...)
	return feature.WriteJSON(w, http.StatusOK, append(append(dst, c.Metadata...), '}'))
}

// retrieve serves GET /v1/conversations/{id}.
func retrieve(w http.ResponseWriter, r *http.Request, caller *feature.Caller) error {
	return respond(w, r, chatOf(r, caller, r.PathValue("id")))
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
func create(w http.ResponseWriter, r *http.Request, caller *feature.Caller) error {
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
	chat := chatOf(r, caller, caller.Prefix+"conv_"+feature.RandomHex(24))
	sent, err := readItems(r, chat.ID, list, 0)
	if err != nil {
		return err
	}
	if len(sent.ids) == 0 {
		err = chat.Create(r.Context(), core.Settings{Fields: jsonscan.Fields{{"metadata", metadata}}})
	} else if err = chat.Append(r.Context(), core.Write{Messages: sent.json, Create: &core.Settings{}}); err == nil && len(metadata) > len(`{}`) {
		_, err = chat.MergeMetadata(r.Context(), metadata, nil)
	}
	if err != nil {
		return err
	}
	return respond(w, r, chat)
}

// update serves POST /v1/conversations/{id}, which replaces the metadata.
func update(w http.ResponseWriter, r *http.Request, caller *feature.Caller) error {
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
	chat := chatOf(r, caller, r.PathValue("id"))
	c, err := read(r, chat)
	if err != nil {
		return err
	}
	var ifVersion *uint64
	if c.HasMetadataVersion {
		// Without the precondition, a field that is set in the meantime would stay.
		ifVersion = &c.MetadataVersion
	}
	if _, err := chat.MergeMetadata(r.Context(), appendReplacement(nil, c.Metadata, metadata), ifVersion); err != nil {
		return err
	}
	return respond(w, r, chat)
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
func remove(w http.ResponseWriter, r *http.Request, caller *feature.Caller) error {
	chat := chatOf(r, caller, r.PathValue("id"))
	if _, err := read(r, chat); err != nil {
		return err
	}
	if err := chat.Delete(r.Context()); err != nil {
		return err
	}
	dst := jsonscan.AppendQuoted([]byte(`{"id":`), chat.ID)
	return feature.WriteJSON(w, http.StatusOK, append(dst, `,"object":"conversation.deleted","deleted":true}`...))
}
