package recovery

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"

	"github.com/fastpaca/context-store/client"
	"github.com/fastpaca/context-store/cluster/backup"
	"github.com/fastpaca/context-store/cmd/fastpaca/ask"
	"github.com/fastpaca/context-store/cmd/fastpaca/cmdline"
	"github.com/fastpaca/context-store/cmd/fastpaca/idfile"
)

// readIDs returns the ids of --context and --contexts-from, each once.
func (f *restoreFlags) readIDs(stdin io.Reader) ([]string, error) {
	ids := slices.Clone(f.contexts)
	for _, name := range f.idFiles {
		var more []string
		var err error
		if name == "-" {
			more, err = idfile.Read(stdin)
		} else {
			more, err = idfile.ReadFile(name)
		}
		if err != nil {
			return nil, cmdline.UsageError(err.Error())
		}
		ids = append(ids, more...)
	}
	slices.Sort(ids)
	ids = slices.Compact(ids)
	switch {
	case len(ids) == 0:
		return nil, cmdline.UsageError("the file of --contexts-from has no id; nothing was restored")
	case len(ids) > 1 && f.context.As != "":
		return nil, cmdline.Usagef("--as is the new id of one context, and %d are named; restore them one by one", len(ids))
	}
	return ids, nil
}

// restoreContexts restores the named contexts to a running store.
func (c *command) restoreContexts(ctx context.Context, f *restoreFlags, repo *backup.Repository, m *backup.Manifest) error {
	ids, err := f.readIDs(f.node.Reader)
	if err != nil {
		return err
	}
	store, err := connect(ctx, f.node)
	if err != nil {
		return err
	}
	opt := f.context
	if len(ids) > 1 || len(f.idFiles) > 0 && opt.As == "" {
		return c.restoreMany(ctx, repo, m, store, ids, opt)
	}
	opt.ID = ids[0]
	return c.restoreOne(ctx, repo, m, store, opt)
}

func (c *command) restoreOne(ctx context.Context, repo *backup.Repository, m *backup.Manifest, store *client.Client, opt backup.ContextOptions) error {
	opt.Archived = func(ctx context.Context, from, to uint64) (texts [][]byte, err error) {
		var page struct{ Messages []json.RawMessage }
		err = store.Do(ctx, client.Request{
			Path:  "/v1/contexts/" + url.PathEscape(opt.ID) + "/messages",
			Query: url.Values{"from_seq": {fmt.Sprint(from)}, "limit": {fmt.Sprint(to + 1 - from)}},
		}, &page)
		for _, text := range page.Messages {
			texts = append(texts, text)
		}
		return texts, ask.Explain(err)
	}
	messages, missing, err := repo.RestoreContext(ctx, m, transport(store), opt)
	if err != nil {
		return err
	}
	c.printf("context %q is restored from backup %s: %d messages", cmp.Or(opt.As, opt.ID), m.ID, messages)
	if missing > 0 {
		c.printf("%d of them were only in the archive, and are restored as erased messages", missing)
	}
	c.warnOfErasures(m)
	return nil
}

// restoreMany restores all that it can, and names the others. A context that the store has already is
// no failure, so that the same command resumes.
func (c *command) restoreMany(ctx context.Context, repo *backup.Repository, m *backup.Manifest, store *client.Client, ids []string, opt backup.ContextOptions) error {
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	send := func(ctx context.Context, body []byte) ([]byte, error) {
		response, err := transport(store)(ctx, body)
		if err != nil && !concernsOneContext(err) {
			stop(err) // or each further context would wait for its own timeout
		}
		return response, err
	}
	var restored, present, failed int
	var messages uint64
	err := repo.RestoreContexts(ctx, m, send, ids, opt, func(o backup.Outcome) {
		switch {
		case o.Present:
			present++
		case o.Err != nil:
			failed++
			c.printf("context %q is not restored: %v", o.ID, o.Err)
		default:
			restored++
			messages += o.Messages
			if o.Missing > 0 {
				c.printf("context %q: %d messages were only in the archive, and are restored as erased messages", o.ID, o.Missing)
			}
		}
		c.show(fmt.Sprintf("%d of %d contexts", restored+present+failed, len(ids)))
	})
	c.printf("%d contexts are restored from backup %s: %d messages", restored, m.ID, messages)
	if present > 0 {
		c.printf("%d were in the store already, and are unchanged", present)
	}
	if restored > 0 {
		c.warnOfErasures(m)
	}
	switch {
	case err != nil && opt.Replace:
		return fmt.Errorf("%w; the same command would roll back the restored contexts again, and erase their new messages", err)
	case err != nil:
		return fmt.Errorf("%w; the same command resumes", err)
	case failed > 0:
		return fmt.Errorf("%d of %d contexts are not restored; they are named above", failed, len(ids))
	}
	return nil
}

// concernsOneContext reports whether the store has rejected the data of a request, such as a message
// above its limit.
func concernsOneContext(err error) bool {
	rejected, ok := errors.AsType[*client.Error](err)
	return ok && (rejected.Status == http.StatusBadRequest || rejected.Status == http.StatusRequestEntityTooLarge)
}

func (c *command) warnOfErasures(m *backup.Manifest) {
	fmt.Fprintf(c.stderr, "warning: purged conversations are back; repeat the erasures of conversations that users have requested since backup %s\n", m.ID)
}
