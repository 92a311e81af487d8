package conversations

import (
	"crypto/sha256"
	"encoding/hex"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/fastpaca/context-store/feature/core"
)

// OpenAI's packages retry after a lost response, and send no Idempotency-Key. They do send the
// number of the attempt. So a generated id begins with a digest of its request's items, and a retry
// whose items are the newest of the conversation returns those instead of storing them again.
const (
	retryCountHeader = "X-Stainless-Retry-Count"
	// retryWindow is how old those items may be. The packages wait 10 minutes for a response.
	retryWindow = 15 * time.Minute
	// uniqueLen is the length of a generated id without its prefix, and digestLen that of the
	// digest within it.
	uniqueLen = 48
	digestLen = 16
)

func digestOf(list []byte) string {
	sum := sha256.Sum256(list)
	return hex.EncodeToString(sum[:])[:digestLen]
}

// earlierAttempt returns the count items of list as an earlier attempt of r stored them. It
// reports false if r is not a retry, or if the conversation does not end with them.
func earlierAttempt(r *http.Request, chat conversation, list []byte, count int) (sentItems, bool) {
	if attempt, _ := strconv.Atoi(r.Header.Get(retryCountHeader)); attempt < 1 || r.Header.Get("Idempotency-Key") != "" {
		return sentItems{}, false
	}
	page, err := chat.Page(r.Context(), core.Range{View: core.LiveSteps, Last: uint64(count), Limit: uint64(count)})
	// A caller that may not read stores the items, as a first attempt does.
	if err != nil || len(page.Messages) != count {
		return sentItems{}, false
	}
	inserted, err := time.Parse(time.RFC3339, page.Messages[count-1].Fields().Text("inserted_at"))
	if err != nil || time.Since(inserted) > retryWindow {
		return sentItems{}, false
	}
	var stored []string
	for _, m := range page.Messages {
		stored = append(stored, m.Fields().Text("id"))
	}
	digest := digestOf(list)
	earlier, err := parseItems(list, 1, func(i int) string {
		unique := stored[i][max(len(stored[i])-uniqueLen, 0):]
		// This equals unique only if that begins with the digest.
		return digest + strings.TrimPrefix(unique, digest)
	})
	// Items that all have ids of their own carry no digest, and an upsert handles their retry.
	return earlier, err == nil && slices.Equal(earlier.ids, stored) &&
		slices.ContainsFunc(stored, func(id string) bool { return strings.Contains(id, digest) })
}
