package cli

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"time"

	"github.com/fastpaca/context-store/client"
	"github.com/fastpaca/context-store/internal/units"
	"github.com/fastpaca/context-store/shard/state"
)

// maxAge keeps a cutoff after 1970.
const maxAge = 50 * 365 * 24 * time.Hour

// ambiguousAge matches ages such as 365 and 12m. They may mean days and months, and as milliseconds
// and minutes they would erase nearly the whole store.
var ambiguousAge = regexp.MustCompile(`^[-+0-9. ]*m?$`)

// setCutoff parses an age. The cutoff is computed once, so that retries do not widen the purge.
func setCutoff(to *time.Time) func(string) error {
	return func(age string) error {
		ms, err := units.Milliseconds.Parse(age, 1, maxAge.Milliseconds())
		if err != nil || ambiguousAge.MatchString(age) || !to.IsZero() {
			return errors.New("give it once, as days, hours or seconds above zero and up to 50 years, such as 365d, 12h or 90s")
		}
		*to = time.Now().Add(-time.Duration(ms) * time.Millisecond)
		return nil
	}
}

// requireAges fails at once during an upgrade, where the purge would be retried until its timeout.
// The server rejects the age in any case, so a status that cannot be read is no error.
func (c *call) requireAges(ctx context.Context) error {
	cluster, err := c.client.Cluster(ctx)
	if err != nil || cluster.Rules == nil || cluster.Rules.InForce >= state.RulesAge {
		return nil
	}
	return fmt.Errorf("--older-than needs state machine version %d, and the store has %d; finish the upgrade of all nodes; nothing was purged",
		state.RulesAge, cluster.Rules.InForce)
}

// countOlder counts the matches of a filter with an age, including those that a purge would skip
// because they or their forks are in use.
func (c *call) countOlder(ctx context.Context, f client.PurgeFilter) (count int, _ error) {
	options := &client.ListOptions{
		Metadata: f.Metadata, Prefix: f.Prefix, Status: f.Status, UpdatedBefore: f.UpdatedBefore, Order: "id", PageSize: 1000,
	}
	for _, err := range c.client.Conversations(ctx, options) {
		if err != nil {
			return 0, err
		}
		count++
	}
	return count, nil
}
