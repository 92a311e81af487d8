package httpd

import "github.com/fastpaca/context-store/store"

// A list shows the first words of each chat, and must not read its files for that. So with small=true, a page of the
// live view fails instead of loading more than store.FreeLoad.

var errNotSmall = store.ErrTooLarge.New(`this page would load more than 1 MiB of messages; repeat the request without "small"`)

// admitOnlySmall precedes the Read of such a request.
func (w *work) admitOnlySmall() error {
	w.onlySmall = true
	if err := w.ReadHead(); err != nil {
		return err
	}
	// An idle chat is loaded with its pinned and its newest file.
	if w.View.Context().UnloadedBytes() > store.FreeLoad {
		return errNotSmall
	}
	return nil
}
