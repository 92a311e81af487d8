package httpd

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"maps"
	"net/url"
	"slices"
	"strconv"

	"github.com/valyala/fasthttp"

	"github.com/fastpaca/context-store/feature/purge"
	"github.com/fastpaca/context-store/internal/utf"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/fastpaca/context-store/store/body"
)

// A purge cannot be undone, so unlike other requests it ignores nothing: ?seq=2 on the purge of a
// context is an error, not a header in the response to a lost chat.

// transportParameters are added to any request by clients and proxies, and cannot narrow a purge.
var transportParameters = []string{
	"api-version", "api_version", "api_key", "access_token", "request_id", "trace_id", "pretty", "nocache", "_",
}

// purgeGuard holds the preconditions of a purge.
type purgeGuard struct {
	version uint64
	given   bool        // if_version
	match   state.Match // in a purge by filter
}

// apply adds if_version to cmd, if it is given.
func (g purgeGuard) apply(cmd []byte) []byte {
	if !g.given {
		return cmd
	}
	return state.GuardPurge(cmd, g.version)
}

// purgeHolds is the precheck of purges. An older leader would ignore what readPurge rejects, and
// if_version.
func (s *Server) purgeHolds(ctx *fasthttp.RequestCtx, w *work) bool {
	guard, ok := readPurge(ctx, w)
	return ok && (!guard.given || s.allFollow(ctx, state.RulesKeep, guardedPurge))
}

const guardedPurge = `a purge with "if_version"`

// beginPurge checks a purge on the leader, which needs these rules for it. If ok is false the
// error response is written, or the request goes to another node.
func (s *Server) beginPurge(ctx *fasthttp.RequestCtx, w *work, rules uint32, name string) (guard purgeGuard, ok bool) {
	if guard, ok = readPurge(ctx, w); !ok || !s.intakeOfPurge(ctx, w) || !s.follows(ctx, w, rules, name) ||
		guard.given && !s.follows(ctx, w, state.RulesKeep, guardedPurge) ||
		guard.match != nil && !s.follows(ctx, w, state.RulesKeep, purgeByFilter) {
		return guard, false
	}
	if s.cfg.Archive != nil && !s.cfg.PurgeArchive {
		writeError(ctx, errPurgeRefused, archivedMessage)
		return guard, false
	}
	return guard, true
}

// intakeOfPurge is intake, except that a corrupt context passes if it is to be purged as a whole.
func (s *Server) intakeOfPurge(ctx *fasthttp.RequestCtx, w *work) bool {
	if w.route == routePurge && !s.intakeNow(w) {
		_, code := s.store.Context(w.id)
		if code == state.CodeCorrupt {
			in, _ := s.store.Intake(w.id) // it has the rules of the shard in any case
			w.rules = in.Rules
			return true
		}
	}
	return s.intake(ctx, w)
}

// readPurge returns the guard of a purge, from its query or its body, and rejects anything else in
// them.
func readPurge(ctx *fasthttp.RequestCtx, w *work) (guard purgeGuard, ok bool) {
	const advice = ", and nothing was purged; POST .../purge erases a whole context, " +
		"POST .../messages/purge?seq=N or .../messages/{id}/purge one message"
	reject := func(message string) (purgeGuard, bool) {
		writeError(ctx, errInvalidQuery, message)
		return guard, false
	}
	_, query := target(ctx)
	values, err := url.ParseQuery(string(query))
	if err != nil {
		return reject("the query is malformed" + advice)
	}
	if w.route == routePurge && (w.local || w.forwarded) && values.Has(purge.MatchParameter) {
		if guard.match, err = hex.DecodeString(values.Get(purge.MatchParameter)); err != nil || !guard.match.Valid() {
			return reject("the query is malformed" + advice)
		}
		values.Del(purge.MatchParameter)
	}
	for _, name := range slices.Sorted(maps.Keys(values)) {
		if !slices.Contains(w.op.query, name) && !slices.Contains(transportParameters, name) {
			return reject("unknown parameter " + quoteName(name) + advice)
		}
	}
	n, given, ok := queryOptional(ctx, "if_version", 0, body.MaxInteger)
	if guard.version, guard.given = uint64(n), given; !ok {
		return guard, false
	}
	var fields map[string]json.RawMessage
	if text := bytes.TrimSpace(utf.CutMark(ctx.Request.Body())); len(text) > 0 && json.Unmarshal(text, &fields) != nil {
		writeError(ctx, errInvalidJSON, `the body of a purge must be empty, or an object with "if_version"; nothing was purged`)
		return guard, false
	}
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		if name != "if_version" {
			return reject("unknown field " + quoteName(name) + advice)
		}
		version, valid := body.ParseInteger(fields[name], body.MaxInteger)
		if !valid || guard.given && guard.version != version {
			return reject(`"if_version" must be a single integer, the version of the context; nothing was purged`)
		}
		guard.version, guard.given = version, true
	}
	if w.route == routePurgeIf && !guard.given {
		return reject(`this route needs "if_version"; POST .../purge purges unconditionally`)
	}
	return guard, true
}

// quoteName quotes a name from a request for an error message.
func quoteName(name string) string { return strconv.Quote(name[:min(len(name), ignoredLen)]) }
