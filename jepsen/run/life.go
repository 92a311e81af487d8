package main

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"slices"
	"sync/atomic"
	"time"

	"github.com/fastpaca/context-store/jepsen/run/check"
)

const (
	lives    = 4  // contexts that are made, changed and purged at the same time
	lifeSpan = 50 // operations on one of them, then another takes its place
	copyWait = 5 * time.Second
)

// life is a place for contexts that come and go.
type life struct {
	used atomic.Int64
	mark atomic.Uint64 // that somebody has put into the metadata of one of them last
}

func lifeID(place int, age int64) string { return fmt.Sprintf("life-%d-%d", place, age/lifeSpan) }

// forkID is that of the copy which the operation with this value makes.
func forkID(value uint64) string { return fmt.Sprint("copy-", value) }

// ids are all contexts that the harness has made, or may have.
func (l *clients) ids() (ids []string) {
	for i := range contexts {
		ids = append(ids, fmt.Sprint("jepsen-", i))
	}
	for i := range fillers {
		ids = append(ids, fmt.Sprint("filler-", i))
	}
	ids = append(ids, largeID)
	for _, c := range l.chats {
		ids = append(ids, c.ID)
	}
	for place := range lives {
		for age := int64(0); age < l.lives[place].used.Load(); age += lifeSpan {
			ids = append(ids, lifeID(place, age))
		}
	}
	ids = slices.AppendSeq(ids, maps.Keys(l.owned))
	for _, op := range l.lived {
		if op.Copied {
			ids = append(ids, forkID(op.Value))
		}
	}
	return ids
}

// lifeKinds are the operations on contexts that come and go, each as often as it shall come.
var lifeKinds = func() (all []check.LifeKind) {
	for kind, share := range map[check.LifeKind]int{
		check.Get: 14, check.Live: 14, check.List: 8, check.Put: 8, check.Create: 5, check.Patch: 10, check.Extend: 12,
		check.Save: 10, check.Upsert: 5, check.Rewrite: 5, check.Remove: 4, check.Delete: 2, check.Restore: 3, check.Purge: 3, check.Erase: 5,
	} {
		for range share {
			all = append(all, kind)
		}
	}
	slices.Sort(all)
	return all
}()

// live does an operation on a context that comes and goes.
func (l *clients) live(dice *rand.Rand) {
	place := dice.IntN(lives)
	age := l.lives[place].used.Add(1) - 1
	op := &check.Life{
		Context: lifeID(place, age), Kind: lifeKinds[dice.IntN(len(lifeKinds))], Value: l.values.Add(1),
		Name: string(rune('a' + dice.IntN(4))), Start: l.now(),
	}
	switch {
	case age%lifeSpan == 0:
		op.Kind = check.Put
	case op.Kind == check.Patch:
		l.lives[place].mark.Store(op.Value)
	case op.Kind == check.List:
		op.Value = l.lives[place].mark.Load()
	case op.Kind == check.Live:
		op.Copied = place == 0 && dice.IntN(2) == 0 // the copies keep what is purged in the others
	case op.Kind == check.Purge && place == lives-1: // a seq there is always the same message's
		op.Kind = check.Erase
	}
	n := l.pick(dice)
	if op.Kind == check.Erase && !l.saveOwn(n, op, place == lives-1) {
		return
	}
	var a answer
	if op.Copied {
		a = l.fork(n, op)
	} else {
		method, path, body := request(op)
		a = l.send(context.Background(), n, method, path, "", body)
		op.End = l.now()
	}
	l.note(op, &a)
	if op.Kind == check.Erase && dice.IntN(4) == 0 { // somebody asks once more
		again := &check.Life{Context: op.Context, Kind: op.Kind, Name: op.Name, Seq: op.Seq, Start: l.now()}
		method, path, body := request(again)
		a = l.send(context.Background(), l.pick(dice), method, path, "", body)
		again.End = l.now()
		l.note(again, &a)
	}
}

// note keeps op with what its answer says.
func (l *clients) note(op *check.Life, a *answer) {
	l.learn(op, a)
	l.mu.Lock()
	l.lived = append(l.lived, op)
	l.mu.Unlock()
}

// saveOwn saves the message that op is to purge, under a name of its own: a purge that races with a
// newer message under the same name takes the older alone. False: nobody knows its seq.
func (l *clients) saveOwn(n *node, op *check.Life, bySeq bool) bool {
	save := &check.Life{Context: op.Context, Kind: check.Save, Value: l.values.Add(1), Start: l.now()}
	save.Name = check.OwnName(save.Value)
	method, path, body := request(save)
	a := l.send(context.Background(), n, method, path, "", body)
	save.End = l.now()
	l.note(save, &a)
	if op.Name = save.Name; bySeq {
		op.Seq = a.Seq
	}
	op.Start = l.now()
	return !bySeq || op.Seq > 0
}

// request is how a client asks for op.
func request(op *check.Life) (method, path string, body any) {
	path = "/v1/contexts/" + op.Context
	msg := map[string]any{"role": "user", "parts": []part{{"text", check.Text(op.Value)}}, "token_count": 1}
	switch op.Kind {
	case check.Live:
		return http.MethodGet, path + "/messages?view=live&limit=1000", nil
	case check.List:
		return http.MethodGet, fmt.Sprintf("/v1/contexts?order=id&prefix=%s&metadata%%5Bmark%%5D=%d", op.Context, op.Value), nil
	case check.Put:
		return http.MethodPut, path, map[string]any{"token_budget": op.Value}
	case check.Create:
		return http.MethodPost, path + "/create", map[string]any{"token_budget": op.Value}
	case check.Patch:
		return http.MethodPatch, path + "/metadata", map[string]any{"metadata": map[string]any{"mark": op.Value}}
	case check.Extend:
		return http.MethodPost, path + "/messages", map[string]any{"message": msg}
	case check.Save:
		return http.MethodPut, path + "/messages/" + op.Name, map[string]any{"message": msg}
	case check.Remove:
		return http.MethodDelete, path + "/messages/" + op.Name, nil
	case check.Delete:
		return http.MethodDelete, path, nil
	case check.Restore:
		return http.MethodPost, path + "/restore", nil
	case check.Purge:
		return http.MethodPost, path + "/purge", nil
	case check.Erase:
		if op.Seq > 0 {
			return http.MethodPost, fmt.Sprint(path, "/messages/purge?seq=", op.Seq), nil
		}
		return http.MethodPost, path + "/messages/" + op.Name + "/purge", nil
	}
	msg["id"] = op.Name
	if op.Kind == check.Upsert {
		return http.MethodPost, path + "/messages/upsert", map[string]any{"messages": []any{msg}}
	} else if op.Kind == check.Rewrite {
		return http.MethodPost, path + "/rewrite", map[string]any{"from": op.Name, "messages": []any{msg}}
	}
	return http.MethodGet, path, nil
}

// fork copies the context, and reads the copy: that is a read of the live view at some moment of
// the copying.
func (l *clients) fork(n *node, op *check.Life) (a answer) {
	a = l.send(context.Background(), n, http.MethodPost, "/v1/contexts/"+op.Context+"/fork", "", map[string]any{"id": forkID(op.Value)})
	op.End = l.now()
	if a.err != nil || a.code != http.StatusCreated {
		if a.err == nil && a.code/100 == 5 && a.code != http.StatusServiceUnavailable || a.code == http.StatusBadRequest {
			l.unexpected(a)
		}
		return answer{code: http.StatusServiceUnavailable} // nobody knows how much is copied
	}
	_, path, _ := request(&check.Life{Kind: check.Live, Context: forkID(op.Value)})
	for until := time.Now().Add(copyWait); time.Now().Before(until); time.Sleep(100 * time.Millisecond) {
		if a = l.send(context.Background(), n, http.MethodGet, path, "", nil); a.err == nil && a.code != http.StatusServiceUnavailable {
			break
		}
	}
	return a
}

// learn notes what the answer says.
func (l *clients) learn(op *check.Life, a *answer) {
	reads := op.Kind == check.Get || op.Kind == check.Live || op.Kind == check.List
	op.Outcome = l.certainty(a, reads)
	switch op.Outcome {
	case check.Fail:
	case check.Unknown:
		op.End = check.Open
	case check.OK:
		op.Code = a.code
		op.Saw = a.described.state()
		if op.Kind == check.List {
			op.Saw = check.State{}
			for i := range a.Contexts {
				if a.Contexts[i].ID == op.Context {
					op.Saw = a.Contexts[i].state()
				}
			}
		}
		for i := range a.Messages {
			op.Saw.View += check.Shown(a.Messages[i].ID, check.ValueOf(a.Messages[i].text()))
		}
	}
}

// judgeLives judges all contexts that came and went.
func (l *clients) judgeLives(v *check.Verdict) {
	by, ids := l.livesByID()
	for _, id := range ids {
		check.Lives(v, id, by[id])
	}
}

func (l *clients) livesByID() (by map[string][]*check.Life, ids []string) {
	by = map[string][]*check.Life{}
	for _, op := range l.lived {
		if by[op.Context] == nil {
			ids = append(ids, op.Context)
		}
		by[op.Context] = append(by[op.Context], op)
	}
	return by, ids
}
