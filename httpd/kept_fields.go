package httpd

import (
	"errors"
	"slices"

	"github.com/fastpaca/context-store/feature/family"
	"github.com/fastpaca/context-store/internal/jsonscan"
	"github.com/fastpaca/context-store/internal/utf"
	"github.com/fastpaca/context-store/store"
)

// withKeptFields returns the body of a PUT, with those family.KeptFields of the context that its
// metadata would drop. The client's own fields keep their bytes.
func withKeptFields(w *work, settings []byte) ([]byte, error) {
	kept := family.KeptFields(string(w.ID))
	text := utf.CutMark(settings)
	if kept == nil || jsonscan.ParseFields(text) == nil {
		return settings, nil
	}
	from, to := jsonscan.Locate(text, jsonscan.SkipSpace(text, 0), "metadata")
	sent := jsonscan.ParseFields(text[from:to])
	if sent == nil { // it has no metadata, or the parser will reject it
		return settings, nil
	}
	err := w.ReadHead()
	if errors.Is(err, store.ErrNotFound) {
		return settings, nil
	}
	if err != nil {
		return nil, err
	}
	var dropped jsonscan.Fields
	for _, stored := range jsonscan.ParseFields(w.View.Ext.Metadata) {
		sameName := func(f jsonscan.Field) bool { return f.Name == stored.Name }
		if slices.Contains(kept, stored.Name) && !slices.ContainsFunc(sent, sameName) {
			dropped = append(dropped, stored)
		}
	}
	if len(dropped) == 0 {
		return settings, nil
	}
	metadata := dropped.Encode()
	if len(sent) > 0 {
		metadata = slices.Concat(text[from:to-1], []byte{','}, metadata[1:])
	}
	return slices.Concat(text[:from], metadata, text[to:]), nil
}
