package gateway

import (
	"context"
	"errors"
	"net/http"
	"regexp"
	"strconv"
	"strings"

	"github.com/fastpaca/context-store/client"
	"github.com/fastpaca/context-store/internal/feature"
	"github.com/fastpaca/context-store/internal/jsonscan"
)

// A turn that continues from an older response is stored in a fork. A context and all forks that
// the gateway has made of it, or of those, are a family. Clients can replace metadata, so the
// lineage is in the id:
//
//	ROOT~fork-PARENT-OWN-COPIED
//
// OWN is random, PARENT is the OWN of the source or 0 for the root, and COPIED is the number of
// messages that came from the source. So one list by prefix finds a family, and the rights to the
// root extend to it. Each member expires by its own TTL, so any of them may be missing.

const (
	forkInfix = feature.ForkInfix
	// forkMark is the metadata field by which a list finds the forks of all families.
	forkMark = "gateway_fork"
	// maxRootID leaves room for the longest suffix in an id of 255 bytes.
	maxRootID = 210
)

var forkPattern = regexp.MustCompile(`^(.+)` + forkInfix + `(0|[0-9a-f]{12})-([0-9a-f]{12})-([0-9]{1,13})$`)

// lineage is what the id of a context says about its place in a family.
type lineage struct {
	id, root    string
	parent, own string
	copied      uint64
}

// lineageOf reads an id. Any context that is no fork of the gateway is a root.
func lineageOf(id string) lineage {
	m := forkPattern.FindStringSubmatch(id)
	if m == nil {
		return lineage{id: id, root: id, own: "0"}
	}
	copied, _ := strconv.ParseUint(m[4], 10, 64) // it has at most 13 digits
	return lineage{id: id, root: m[1], parent: m[2], own: m[3], copied: copied}
}

func newForkID(source string, copied uint64) (string, error) {
	from := lineageOf(source)
	if len(from.root) > maxRootID {
		return "", badRequest("a turn from an older response needs a fork, and a context whose id has more than " +
			strconv.Itoa(maxRootID) + " bytes cannot have one; continue from the newest response")
	}
	return from.root + forkInfix + from.own + "-" + randomHex(6) + "-" + strconv.FormatUint(copied, 10), nil
}

// member is a fork in a family.
type member struct {
	lineage
	info client.Info
}

// family maps the OWN of each context to its forks.
type family map[string][]member

func listFamily(ctx context.Context, store *client.Client, root string) (family, error) {
	forks := family{}
	for info, err := range store.Conversations(ctx, &client.ListOptions{Prefix: root + forkInfix, Order: "id", PageSize: 1000}) {
		if err != nil {
			return nil, err
		}
		if l := lineageOf(info.ID); l.root == root {
			forks[l.parent] = append(forks[l.parent], member{l, info})
		}
	}
	return forks, nil
}

// descendants returns the forks of a context, theirs, and so on, each after its source. A fork
// whose source is gone counts as one of the root.
func (f family) descendants(of lineage) (list []member) {
	if of.id == of.root {
		f = f.withOrphansAtRoot()
	}
	seen := map[string]bool{of.own: true} // a client can make up ids that form a cycle
	for next := []string{of.own}; len(next) > 0; next = next[1:] {
		for _, m := range f[next[0]] {
			if list = append(list, m); !seen[m.own] {
				seen[m.own], next = true, append(next, m.own)
			}
		}
	}
	return list
}

func (f family) withOrphansAtRoot() family {
	exists, linked := map[string]bool{}, family{}
	for _, list := range f {
		for _, m := range list {
			exists[m.own] = true
		}
	}
	for _, list := range f {
		for _, m := range list {
			if !exists[m.parent] {
				m.parent = "0"
			}
			linked[m.parent] = append(linked[m.parent], m)
		}
	}
	return linked
}

// delegateFor returns the client for the responses in a context. A caller reaches a fork by its
// rights to the fork itself, whose root may have expired, or by those to the root.
func delegateFor(ctx context.Context, id string) (*client.Client, error) {
	delegate, root := feature.DelegateOf(ctx), lineageOf(id).root
	store, err := delegate(id, false)
	if root == id || !errors.Is(err, client.ErrNotFound) {
		return store, err
	}
	if store, err = delegate(root, false); err != nil {
		return nil, err
	}
	fork, err := store.Conversation(id).Info(ctx)
	if err != nil {
		return nil, err
	}
	switch first, err := store.Conversation(root).Info(ctx); {
	case err == nil && first.CreatedAt.After(fork.CreatedAt): // another context has taken the id
		return nil, errNoResponse
	case err != nil && !errors.Is(err, client.ErrNotFound):
		return nil, err
	}
	return store, nil
}

// commitToFork copies the history and writes the turn to the copy. The fork is made only now, so
// that a failed call leaves none.
func (t *turn) commitToFork(ctx context.Context, messages []byte) (err error) {
	defer func() {
		if !t.stored {
			t.forks.discard(t.fork)
		}
	}()
	want := jsonscan.Fields{{"id", quote(t.fork)}, {"through_seq", encodeNumber(t.after)}, {"merge_metadata", []byte(`{"` + forkMark + `":true}`)}}
	var fork jsonscan.Fields
	for fork == nil || fork.Object("metadata").Get("fork_copying") != nil {
		err = retry(ctx, func() error {
			body, err := feature.Call(ctx, t.store, http.MethodPost, feature.ContextPath(t.id, "/fork"), want.Encode())
			fork = jsonscan.ParseFields(body)
			return err
		})
		if err != nil {
			return err
		}
	}
	// A purge or a new TTL during the copy may have found nothing here yet.
	source, err := t.store.Conversation(t.id).Info(ctx)
	switch {
	case err != nil:
		return err
	case fork.Number("last_seq") != t.Kept, !strings.HasPrefix(t.Incarnation, strconv.FormatInt(source.CreatedAt.UnixMilli(), 10)+"."):
		return errOvertaken
	case uint64(source.Version) != t.Version:
		if err := t.forks.purgeCopies(ctx, t.id, []member{{lineage: lineageOf(t.fork)}}); err != nil {
			return err
		}
	}
	if fork.Number("ttl_seconds") != uint64(source.TTLSeconds) {
		t.forks.TTLChanged(t.id, source.TTLSeconds)
	}
	return t.write(ctx, t.fork, "/messages", jsonscan.Fields{{"messages", messages}})
}
