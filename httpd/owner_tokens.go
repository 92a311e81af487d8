package httpd

import (
	"bytes"
	"encoding/json"

	"github.com/fastpaca/context-store/feature"
	"github.com/fastpaca/context-store/httpd/access"
	"github.com/fastpaca/context-store/internal/jsonscan"
)

var errOtherToken = errForbidden.New("with the header " + feature.OwnerHeader + `, a token can be revoked only by its ` +
	`"token", and only if its metadata has that owner; nothing was revoked`)

// isWithin reports whether every context that a token reaches belongs to the owner.
func isWithin(g *access.Grant, owner *feature.Owner) bool {
	return owner.Owns(jsonscan.Marshal(g.Metadata))
}

// ownedTokenMetadata returns the metadata of a token that is requested for an owner, who may be nil.
func ownedTokenMetadata(owner *feature.Owner, contexts []string, metadata map[string]any) (owned map[string]any, _ error) {
	if owner == nil {
		return metadata, nil
	}
	if len(contexts) > 0 {
		return nil, errForbidden.New(`a token for "contexts" also reaches any later owner of these ids, so it cannot be limited to one owner; ` +
			`leave out "contexts" for a token to all chats of the owner, or leave out the header ` + feature.OwnerHeader)
	}
	asked := []byte("{}")
	if len(metadata) > 0 {
		asked = jsonscan.Marshal(metadata)
	}
	if len(owner.Contradicted(asked)) > 0 {
		return nil, errForbidden.New(`field "metadata" names another owner than the header ` + feature.OwnerHeader)
	}
	d := json.NewDecoder(bytes.NewReader(owner.Label(asked)))
	d.UseNumber()
	err := d.Decode(&owned)
	return owned, err
}
