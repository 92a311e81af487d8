package gateway

import (
	"bytes"
	"context"
	"net/http"
	"slices"
	"strings"

	"github.com/fastpaca/context-store/client"
	"github.com/fastpaca/context-store/feature"
	"github.com/fastpaca/context-store/feature/core"
	"github.com/fastpaca/context-store/internal/jsonscan"
)

var (
	errBadOwner = badRequest(`field "owner" of the header ` + headerSettings + ` needs a string, number or boolean for each field, as in {"user":"u7"}`)
	// errNotOwner has the code of a missing context, as in the clients.
	errNotOwner = feature.Reject(http.StatusNotFound, client.ErrNotFound, "no chat of this user has this id")
)

// owner is the metadata that a new context gets, and that an existing one must have. A nil owner
// labels and checks nothing.
type owner struct {
	fields jsonscan.Fields
	// id and incarnation name the context that has passed the check last.
	id, incarnation string
}

// parseOwner returns the owner in the settings of a request, or nil.
func parseOwner(settings jsonscan.Fields) (*owner, error) {
	if len(settings.Without("owner")) == len(settings) {
		return nil, nil
	}
	// A missing user id becomes null or {}, which would match every chat.
	fields := settings.Object("owner")
	isNoScalar := func(f jsonscan.Field) bool { return strings.IndexByte("n{[", f.Value[0]) >= 0 }
	if len(fields) == 0 || slices.ContainsFunc(fields, isNoScalar) {
		return nil, errBadOwner
	}
	if settings.Get("metadata") != nil && settings.Object("metadata") == nil {
		return nil, badRequest(`field "metadata" of the header ` + headerSettings + " must be an object")
	}
	return &owner{fields: fields}, nil
}

// label returns the settings of a new context, with the owner in its metadata.
func (o *owner) label(settings jsonscan.Fields) jsonscan.Fields {
	if o == nil {
		return settings
	}
	metadata := settings.Object("metadata")
	for _, f := range o.fields {
		metadata = metadata.With(f.Name, f.Value)
	}
	return settings.Without("owner").With("metadata", metadata.Encode())
}

// check returns errNotOwner if the context exists and is another user's.
func (o *owner) check(ctx context.Context, chat core.Chat) error {
	if o == nil {
		return nil
	}
	info, err := chat.Find(ctx, core.WithIncarnation)
	if info == nil {
		return err
	}
	if !o.owns(info.Metadata) {
		return errNotOwner
	}
	o.id = chat.ID
	o.incarnation = info.Incarnation
	return nil
}

// confirm is check for the incarnation that a window has come from. Another user may have created
// the context since the first check.
func (o *owner) confirm(ctx context.Context, chat core.Chat, incarnation string) error {
	if o == nil || incarnation == "" || o.hasPassed(chat.ID, incarnation) {
		return nil
	}
	if err := o.check(ctx, chat); err != nil {
		return err
	}
	// The leader of an older release names no incarnation.
	if !o.hasPassed(chat.ID, incarnation) && !o.hasPassed(chat.ID, "") {
		return errPurged
	}
	return nil
}

func (o *owner) hasPassed(id, incarnation string) bool {
	return o.id == id && o.incarnation == incarnation
}

// owns reports whether the metadata of a context has all fields of the owner.
func (o *owner) owns(metadata []byte) bool {
	if o == nil {
		return true
	}
	stored := jsonscan.ParseFields(metadata)
	for _, f := range o.fields {
		value := stored.Get(f.Name)
		bothStrings := len(value) > 0 && value[0] == '"' && f.Value[0] == '"'
		sameText := bothStrings && jsonscan.String(value) == jsonscan.String(f.Value)
		if !sameText && !bytes.Equal(value, f.Value) {
			return false
		}
	}
	return true
}
