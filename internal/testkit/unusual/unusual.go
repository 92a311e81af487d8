// Package unusual generates requests that are valid, but that no well-behaved chat would send:
// every message shape in any order, repeated and missing call ids, extreme token counts and
// budgets, with edits, summaries, purges and copies in between. It is for tests, and shares no code
// with the server. Package convtest generates the well-formed conversations.
package unusual

import (
	"math"
	"math/rand/v2"
)

// Source makes the choices of a Generator. *rand.Rand is one.
type Source interface {
	// IntN returns a number in [0, n).
	IntN(n int) int
}

// Seeded returns the Source of a seed.
func Seeded(seed uint64) Source { return rand.New(rand.NewPCG(seed, 0x0dd)) }

// Bytes is a Source for fuzzing. Each choice consumes one byte, so a small mutation changes few
// choices. After the last byte every choice is 0.
type Bytes []byte

// IntN implements Source.
func (b *Bytes) IntN(n int) int {
	if len(*b) == 0 {
		return 0
	}
	choice := int((*b)[0]) % n
	*b = (*b)[1:]
	return choice
}

// Generator makes one sequence of operations. Each sequence uses only some of the shapes, counts
// and operations (swarm testing): most faults need the same few ingredients several times, which a
// uniform mix of everything rarely gives.
type Generator struct {
	src     Source
	version uint32 // of the server's state machine

	shapes     []shape
	counts     []int64 // values of token_count; counted means that the server counts
	budgets    []int64
	strategies []string
	operations []operation
	callIDs    int // the number of different call ids
	width      int // the most calls or results in one message
	padding    int // bytes of the longest text

	contexts []string // the first one, and its forks and copies
	stays    bool     // see StayInContext
	messages int      // message ids that were handed out
}

// counted stands for a message without token_count.
const counted = -1

// The largest values that the API accepts.
const (
	maxTokenCount = 1<<31 - 1
	maxInteger    = 1<<53 - 1
	maxUsage      = 1 << 40
)

// New returns a generator that starts with the context id. Forks and copies get ids that begin
// with it.
func New(src Source, id string) *Generator {
	g := &Generator{src: src, version: math.MaxUint32, contexts: []string{id}}
	g.shapes = append(some(g, shapes(), 1+src.IntN(12)), plainShapes()...)
	g.counts = some(g, []int64{counted, counted, counted, 0, 0, 1, 1, 3, 20, 5000, maxTokenCount}, 1+src.IntN(4))
	g.budgets = some(g, []int64{1, 2, 3, 5, 8, 13, 30, 60, 100, 300, 8000, maxTokenCount, maxInteger}, 1+src.IntN(3))
	g.strategies = some(g, []string{"budget", "budget", "summarize", "last_n", "skip_parts", "manual"}, 1+src.IntN(3))
	g.operations = some(g, operations(), 1+src.IntN(10))
	g.callIDs = pick(g, 1, 2, 3, 8, 50)
	g.width = pick(g, 1, 2, 3, 5)
	// Large messages are slow, so few sequences have them.
	switch src.IntN(24) {
	case 1:
		g.width = 40
	case 2:
		g.padding = 2000
	case 3, 4:
		g.padding = 20_000 // fills several pages, the older of which can leave memory
	}
	return g
}

// UseVersion leaves out most of what an older state machine version would reject.
func (g *Generator) UseVersion(version uint32) { g.version = version }

// StayInContext leaves out forks and copies.
func (g *Generator) StayInContext() { g.stays = true }

// Contexts returns the ids that the sequence has used so far.
func (g *Generator) Contexts() []string { return g.contexts }

func (g *Generator) oneIn(n int) bool { return g.src.IntN(n) == n-1 }

func pick[T any](g *Generator, list ...T) T { return list[g.src.IntN(len(list))] }

// some returns n elements of list, possibly with repetitions.
func some[T any](g *Generator, list []T, n int) []T {
	chosen := make([]T, n)
	for i := range chosen {
		chosen[i] = pick(g, list...)
	}
	return chosen
}
