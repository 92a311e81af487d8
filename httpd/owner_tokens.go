package httpd

import (
	"bytes"
	"context"
	"encoding/json"
	"slices"

	"github.com/fastpaca/context-store/feature"
	"github.com/fastpaca/context-store/feature/core"
	"github.com/fastpaca/context-store/httpd/access"
	"github.com/fastpaca/context-store/internal/jsonscan"
	"github.com/fastpaca/context-store/store"
)

var errOtherToken = errForbidden.New("with the header " + feature.OwnerHeader + `, a token can be revoked only by its ` +
	`"token", and only if its metadata has that owner; nothing was revoked`)

var errWideShare = errForbidden.New("with the header " + feature.OwnerHeader + `, a token for "contexts" shares one chat for reading; ` +
	`request one token for each id, with only the scope view`)

// isWithin reports whether every context that a token reaches belongs to the owner.
func isWithin(g *access.Grant, owner *feature.Owner) bool {
	return owner.Owns(jsonscan.Marshal(g.Metadata))
}

// ownedTokenMetadata returns the metadata of a token that is requested for an owner, who may be nil.
func ownedTokenMetadata(owner *feature.Owner, metadata map[string]any) (owned map[string]any, _ error) {
	if owner == nil {
		return metadata, nil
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

// sharedIncarnation returns the incarnation of the context that an owner wants to share. It returns ""
// for any other token.
func (s *Server) sharedIncarnation(owner *feature.Owner, contexts, scopes []string) (string, error) {
	if owner == nil || contexts == nil {
		return "", nil
	}
	if len(contexts) == 0 { // such as a selection that has found nothing
		return "", errInvalidToken.New(`field "contexts" is empty; name the chat to share`)
	}
	allowsMore := func(scope string) bool { return !slices.Contains(access.View.Names(), scope) }
	if len(contexts) > 1 || slices.ContainsFunc(scopes, allowsMore) {
		return "", errWideShare
	}
	info, err := s.self.Chat(contexts[0]).Find(context.Background(), core.WithIncarnation)
	switch {
	case err != nil:
		return "", err
	case info == nil || !owner.Owns(info.Metadata):
		return "", feature.ErrNotOwner
	case info.Incarnation == "":
		return "", store.NeedsUpgrade("a token for one chat of an owner")
	}
	return info.Incarnation, nil
}
