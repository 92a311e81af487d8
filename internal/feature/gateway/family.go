package gateway

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"regexp"
	"slices"
	"strconv"

	"github.com/fastpaca/context-store/client"
	"github.com/fastpaca/context-store/internal/feature"
)

// A turn that continues from an older response is stored in a fork. A context, the root, and all
// forks that the gateway has made of it or of those are a family: one conversation to its users.
// Clients can replace metadata, so the family is in the id of a fork:
//
//	ROOT~fork-CREATED-RANDOM
//
// One list by prefix finds the forks. Each member expires by its own TTL, and another context may
// then take the id of the root. CREATED, the root's created_at in milliseconds, tells them apart.

const (
	forkInfix = feature.ForkInfix
	// forkMark is the metadata field by which a list finds the forks of all families.
	forkMark = "gateway_fork"
	// reusedMark is the metadata field of a fork that the id of its root does not name any more.
	reusedMark = "gateway_root_reused"
	// maxRootID leaves room for the suffix in an id of 255 bytes.
	maxRootID = 210
)

var forkPattern = regexp.MustCompile(`^(.+)` + forkInfix + `([0-9]{1,15})-[0-9a-f]{12}$`)

// family identifies a conversation.
type family struct {
	root      string
	createdMs int64
}

// familyOfFork reads an id. For a context that is no fork of the gateway, it returns only the root.
func familyOfFork(id string) (f family, isFork bool) {
	m := forkPattern.FindStringSubmatch(id)
	if m == nil {
		return family{root: id}, false
	}
	createdMs, _ := strconv.ParseInt(m[2], 10, 64) // it has at most 15 digits
	return family{m[1], createdMs}, true
}

// familyOf returns the family of a context that was created at createdMs.
func familyOf(id string, createdMs int64) family {
	f, isFork := familyOfFork(id)
	if !isFork {
		f.createdMs = createdMs
	}
	return f
}

func (f family) has(c client.Info) bool { return familyOf(c.ID, c.CreatedAt.UnixMilli()) == f }

func (f family) newForkID() (string, error) {
	if len(f.root) > maxRootID {
		return "", badRequest("a turn from an older response needs a fork, and a context whose id has more than " +
			strconv.Itoa(maxRootID) + " bytes cannot have one; continue from the newest response")
	}
	return f.root + forkInfix + strconv.FormatInt(f.createdMs, 10) + "-" + randomHex(6), nil
}

// describe returns a context, or nil if it does not exist.
func describe(ctx context.Context, store *client.Client, id string) (*client.Info, error) {
	info, err := store.Conversation(id).Info(ctx)
	if errors.Is(err, client.ErrNotFound) {
		return nil, nil
	}
	return info, err
}

// relatives returns the members of all families with the root of the context id, without that
// context.
func (f *Forks) relatives(ctx context.Context, id string) (list []client.Info, err error) {
	own, isFork := familyOfFork(id)
	for info, err := range f.store.Conversations(ctx, &client.ListOptions{Prefix: own.root + forkInfix, Order: "id", PageSize: 1000}) {
		if err != nil {
			return nil, err
		}
		other, _ := familyOfFork(info.ID)
		if other.root == own.root && info.ID != id {
			list = append(list, info)
		}
	}
	if !isFork {
		return list, nil
	}
	root, err := describe(ctx, f.store, own.root)
	if root != nil {
		list = append(list, *root)
	}
	return list, err
}

// lastFamily returns the family that the id of a missing root names: the newest one that has had
// it. After a purge by that id, none is left that it names.
func lastFamily(root string, forks []client.Info) family {
	last := family{root: root, createdMs: -1}
	for _, c := range forks {
		own, _ := familyOfFork(c.ID)
		last.createdMs = max(last.createdMs, own.createdMs)
	}
	if slices.ContainsFunc(forks, func(c client.Info) bool { return last.has(c) && metadataOf(c)[reusedMark] != nil }) {
		last.createdMs = -1
	}
	return last
}

// markOlderFamilies notes in the forks of earlier roots that a later one has had their id. Once
// that is purged, nothing else would keep a repetition of the purge from taking them for its own.
func (f *Forks) markOlderFamilies(ctx context.Context, purged family, relatives []client.Info) error {
	for _, c := range relatives {
		own, isFork := familyOfFork(c.ID)
		if !isFork || own.createdMs >= purged.createdMs || metadataOf(c)[reusedMark] != nil {
			continue
		}
		err := f.send(ctx, http.MethodPatch, c.ID, "/metadata", []byte(`{"metadata":{"`+reusedMark+`":true}}`))
		if err != nil {
			return err
		}
	}
	return nil
}

func metadataOf(c client.Info) map[string]json.RawMessage {
	fields := map[string]json.RawMessage{}
	_ = json.Unmarshal(c.Metadata, &fields) // the store keeps only objects
	return fields
}
