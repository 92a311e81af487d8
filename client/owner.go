package client

import (
	"encoding/json"

	"github.com/fastpaca/context-store/internal/jsonscan"
)

// hasOwner reports whether the metadata has all fields of the owner. An integer equals its decimal
// string, as in the filter of a list.
func (i *Info) hasOwner(owner map[string]any) bool {
	var stored map[string]json.RawMessage
	if json.Unmarshal(i.Metadata, &stored) != nil {
		return false
	}
	for name, value := range owner {
		encoded, err := json.Marshal(value)
		if err != nil {
			return false
		}
		// Integers are compared as text, because ids above 2^53 can share a float64.
		want, have := jsonscan.Decimal(encoded), jsonscan.Decimal(stored[name])
		same := want == have
		if want == "" || have == "" {
			same = i.has(map[string]any{name: value})
		}
		if !same {
			return false
		}
	}
	return true
}
