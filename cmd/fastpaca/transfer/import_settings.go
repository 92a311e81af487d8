package transfer

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/fastpaca/context-store/internal/placeholder"
	"github.com/fastpaca/context-store/store/body"
)

// metadataFlag is a repeatable flag of the form field=value.
type metadataFlag map[string]string

func (m *metadataFlag) add(s string) error {
	name, value, ok := strings.Cut(s, "=")
	if !ok || name == "" {
		return errors.New("write it as field=value")
	}
	if _, twice := (*m)[name]; twice {
		return fmt.Errorf("%q is given twice; a field has one value", name)
	}
	if *m == nil {
		*m = metadataFlag{}
	}
	(*m)[name] = value
	return nil
}

// metadataTexts returns the fields of a context's metadata as a filter compares them: strings
// without their quotes, and other values as they are written. Null counts as missing.
func metadataTexts(metadata json.RawMessage) map[string]string {
	var fields map[string]json.RawMessage
	_ = json.Unmarshal(metadata, &fields) // anything but an object has no fields
	texts := map[string]string{}
	for name, raw := range fields {
		text := string(raw)
		if text != "null" {
			_ = json.Unmarshal(raw, &text) // it stays as it is unless it is a string
			texts[name] = text
		}
	}
	return texts
}

// settings are what the flags of an import give to every context.
type settings struct {
	metadata       metadataFlag
	budget, policy json.RawMessage // nil: the file's, or the server's default
}

func (s *settings) addMetadata(text string) error {
	_, value, ok := strings.Cut(text, "=")
	if ok && (value == "" || placeholder.Is(value)) {
		return errors.New("the value is missing; check the variable that it comes from")
	}
	return s.metadata.add(text)
}

func (s *settings) setBudget(text string) error {
	n, err := strconv.ParseUint(text, 10, 31)
	if err != nil || n == 0 {
		return errors.New("write a positive number of tokens, such as 100000")
	}
	s.budget = strconv.AppendUint(nil, n, 10)
	return nil
}

func (s *settings) setPolicy(text string) error {
	if _, err := body.ParsePolicy(text); err != nil {
		return err
	}
	s.policy = json.RawMessage(text)
	if !strings.HasPrefix(strings.TrimSpace(text), "{") {
		s.policy = appendJSON(nil, map[string]string{"strategy": text})
	}
	return nil
}

// apply overrides the settings that the file has for a context.
func (s *settings) apply(e *contextEntry) error {
	if s.budget != nil {
		e.TokenBudget = s.budget
	}
	if s.policy != nil {
		e.Policy = s.policy
	}
	if s.metadata == nil {
		return nil
	}
	var fields map[string]json.RawMessage
	if e.Metadata != nil {
		if err := json.Unmarshal(e.Metadata, &fields); err != nil {
			return fmt.Errorf("its metadata is not a JSON object: %w", err)
		}
	}
	if fields == nil {
		fields = map[string]json.RawMessage{}
	}
	for name, value := range s.metadata {
		fields[name] = appendJSON(nil, value)
	}
	var err error
	e.Metadata, err = json.Marshal(fields)
	return err
}

// mayBeRevoked reports whether the store may lack a field of the file because somebody has revoked access.
func (t *target) mayBeRevoked(name string) bool {
	_, isFlag := t.m.settings.metadata[name]
	return t.there.MetadataVersion > 0 && !isFlag
}

// update gives a context that exists the settings of the flags, and the owners that it lacks.
// It fails if the context has another owner: two users' chats may well begin with the same words.
func (t *target) update(ctx context.Context) error {
	s := &t.m.settings
	want, have := metadataTexts(t.entry.Metadata), metadataTexts(t.there.Metadata)
	missing := map[string]string{}
	for _, name := range slices.Concat(t.owners, slices.Sorted(maps.Keys(s.metadata))) {
		stored, exists := have[name]
		_, isFlag := s.metadata[name]
		// The column itself is compared, so a flag or a transfer may have given its copy another value.
		isColumnsCopy := name == userField && t.userColumn != "" && !isFlag && have[t.userColumn] == want[name]
		if exists && isColumnsCopy {
			continue
		}
		if !exists && t.mayBeRevoked(name) {
			t.keptNewer = true
		} else if !exists {
			missing[name] = want[name]
		} else if stored != want[name] {
			return fmt.Errorf("its %q is %q in the store, not %q; nothing was overwritten. Import under other ids with --prefix", name, stored, want[name])
		}
	}
	change := struct {
		Budget   json.RawMessage   `json:"token_budget,omitempty"`
		Policy   json.RawMessage   `json:"policy,omitempty"`
		Metadata map[string]string `json:"merge_metadata,omitempty"`
	}{s.budget, s.policy, missing}
	if t.there.tombstoned() || s.budget == nil && s.policy == nil && len(missing) == 0 {
		return nil
	}
	_, err := t.write(ctx, "PUT", "", appendJSON(nil, change))
	return err
}
