package transfer

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"slices"
	"sync"

	"github.com/fastpaca/context-store/client"
	"github.com/fastpaca/context-store/shard/state"
)

// policyCounts counts the imported contexts by their policy. An import with --budget and without
// --policy reports them, because the default policy may use a small part of that budget.
type policyCounts struct {
	mu       sync.Mutex
	contexts map[string]int // by describePolicy
}

func (p *policyCounts) add(policy json.RawMessage) {
	description := describePolicy(policy)
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.contexts == nil {
		p.contexts = map[string]int{}
	}
	p.contexts[description]++
}

func (p *policyCounts) print(w io.Writer) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, description := range slices.Sorted(maps.Keys(p.contexts)) {
		subject := fmt.Sprint(p.contexts[description], " contexts have")
		if p.contexts[description] == 1 {
			subject = "1 context has"
		}
		fmt.Fprintln(w, subject, description)
	}
}

// describePolicy names a policy, and says how to choose another.
func describePolicy(raw json.RawMessage) string {
	var policy client.Policy
	if json.Unmarshal(raw, &policy) != nil {
		_ = json.Unmarshal(raw, &policy.Strategy) // a file may have the name alone
	}
	switch policy.Strategy {
	case "":
		// A dry run creates no context, and so does not learn the default.
		return "the server's default policy; --policy chooses another"
	case "last_n", "skip_parts":
		return fmt.Sprintf("the policy %s, which keeps only %d messages once the window nears its budget; "+
			"add --policy budget to use the whole budget", policy.Strategy, cmp.Or(policy.Config.Limit, state.DefaultLimit))
	}
	return "the policy " + policy.Strategy + "; --policy chooses another"
}
