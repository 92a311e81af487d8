package gateway

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
)

func TestRoomForARequest(t *testing.T) {
	cases := []struct {
		name                     string
		model                    capacity
		maxReply, limit, accepts uint64
	}{
		{"nothing is known", capacity{}, 1000, 0, 0},
		{"the default reply", capacity{listed: 100_000}, 0, 95_904, 95_904},
		{"an error has a lower limit than the metadata", capacity{listed: 100_000, limit: 8000}, 500, 7500, 7500},
		{"or a higher one", capacity{listed: 8000, limit: 100_000}, 500, 7500, 7500},
		{"a client's history may use most of a large max_tokens", capacity{listed: 100_000}, 20_000, 80_000, 95_904},
		{"but not the room of long replies", capacity{listed: 100_000, longestReply: 5000}, 20_000, 80_000, 91_808},
		{"and all of it if the limit is a guess", capacity{limit: 100_000, guessed: true}, 20_000, 80_000, 100_000},
		{"unless the metadata has a lower one", capacity{listed: 100_000, limit: 200_000, guessed: true}, 20_000, 80_000, 95_904},
		{"the reply gets at most half", capacity{listed: 100_000}, 90_000, 50_000, 95_904},
		{"of what the instructions leave", capacity{listed: 64_000, fixed: 20_500}, 60_000, 42_000, 59_904},
		{"and nothing if they leave nothing", capacity{listed: 8000, fixed: 20_000}, 1000, 8000, 8000},
		{"it gets all if the provider counts it", capacity{limit: 100_000, countsReply: true}, 90_000, 10_000, 10_000},
		{"no cut helps a reply as large as the model", capacity{limit: 100_000, countsReply: true}, 100_000, 50_000, 95_904},
		{"the limit is for the input alone", capacity{listed: 100_000, inputOnly: true}, 20_000, 95_904, 95_904},
		{"until an error shows otherwise", capacity{listed: 100_000, limit: 100_000, inputOnly: true}, 20_000, 80_000, 95_904},
		{"the provider counts twice as much", capacity{listed: 8000, scale: 2}, 1000, 3500, 3500},
	}
	for _, c := range cases {
		limit, accepts := c.model.room(c.maxReply)
		assert.Equal(t, []uint64{c.limit, c.accepts}, []uint64{limit, accepts}, c.name)
	}
}

func TestWhatAnOverflowTeaches(t *testing.T) {
	cases := []struct {
		name         string
		before, want capacity
		overflow     overflow
	}{
		{"no numbers", capacity{}, capacity{limit: 5000, guessed: true}, overflow{}},
		{"a larger request has worked", capacity{accepted: 12_000}, capacity{accepted: 12_000, limit: 5000, guessed: true}, overflow{}},
		{"a stated limit ends a guess", capacity{limit: 5000, guessed: true}, capacity{limit: 8000}, overflow{limit: 8000}},
		{"the input fits, so the reply counts", capacity{}, capacity{limit: 12_000, countsReply: true, scale: 1.04}, overflow{limit: 12_000, input: 10_000}},
		{"it fills the model", capacity{}, capacity{limit: 10_000, scale: 1.04}, overflow{limit: 10_000, input: 10_000}},
		{"the reply still counts", capacity{countsReply: true}, capacity{limit: 8000, countsReply: true}, overflow{limit: 8000}},
		{"the error says so", capacity{}, capacity{limit: 8000, countsReply: true}, overflow{limit: 8000, countsReply: true}},
		{"by our count it fits", capacity{}, capacity{limit: 16_000, scale: 2.08}, overflow{limit: 16_000}},
		{"a document behind a URL", capacity{}, capacity{limit: 8000, scale: maxScale}, overflow{limit: 8000, input: 900_000}},
		{"a provider that drops input", capacity{}, capacity{limit: 1000, scale: minScale}, overflow{limit: 1000, input: 1000}},
	}
	for _, c := range cases {
		c.before.rejected(c.overflow, 10_000, 0, 0.5)
		assertCapacity(t, c.want, c.before, c.name)
	}
}

func assertCapacity(t *testing.T, want, got capacity, name string) {
	t.Helper()
	assert.InDelta(t, want.scale, got.scale, 1e-9, name)
	got.scale = want.scale
	assert.Equal(t, want, got, name)
}

func TestWhatAReplyTeaches(t *testing.T) {
	cases := []struct {
		name            string
		before, want    capacity
		estimate, input uint64
	}{
		{"a small request says little", capacity{listed: 8000}, capacity{listed: 8000, accepted: 2000}, 1000, 2000},
		{"unless the provider counts much", capacity{listed: 8000}, capacity{listed: 8000, accepted: 3000, scale: 2.08}, 1500, 3000},
		{"no usage", capacity{listed: 8000, scale: 2}, capacity{listed: 8000, scale: 2, accepted: 6000}, 3000, 0},
		{"the scale falls in steps", capacity{listed: 8000, scale: 4}, capacity{listed: 8000, accepted: 1500, scale: 4 * blindCut * scaleMargin}, 1500, 1500},
		{"a guess does not fall", capacity{limit: 9000, guessed: true}, capacity{limit: 9000, guessed: true, accepted: 100}, 100, 100},
		{"a guess rises", capacity{limit: 3000, guessed: true}, capacity{limit: 5000, guessed: true, accepted: 5000}, 5000, 5000},
	}
	for _, c := range cases {
		c.before.succeeded(c.estimate, c.input)
		assertCapacity(t, c.want, c.before, c.name)
	}
}

func TestLimitExpiresWhileItIsUsed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var known models
		known.put(modelKey{}, capacity{limit: 8000})
		assert.Zero(t, known.get(modelKey{betas: "context-1m"}, 0).limit)
		time.Sleep(limitLife)
		model := known.get(modelKey{}, 0)
		assert.EqualValues(t, 8000, model.limit)
		known.put(modelKey{}, model)
		time.Sleep(time.Second)
		assert.Zero(t, known.get(modelKey{}, 0).limit)

		known.put(modelKey{}, capacity{limit: 8000, guessed: true})
		time.Sleep(guessLife + time.Second)
		assert.Zero(t, known.get(modelKey{}, 0).limit, "it is only a guess")
	})
}

// A node has measured nothing after a restart.
func TestLimitBeforeTheFirstMeasurement(t *testing.T) {
	cases := []struct {
		name                  string
		model                 capacity
		estimate, used, limit uint64
	}{
		{"a small window", capacity{listed: 12_500}, 5000, 5000, 11_500},
		{"no provider has counted a large one", capacity{listed: 12_500}, 11_000, 11_000, 10_000},
		{"a reply has", capacity{listed: 12_500, accepted: 100}, 11_000, 11_000, 11_500},
		{"the reports of the context show that it fits", capacity{listed: 12_500}, 11_000, 11_200, 11_500},
		{"or that it does not", capacity{listed: 12_500}, 10_000, 20_000, 5528},
	}
	for _, c := range cases {
		var x pendingTurn
		x.model, x.Estimate, x.UsedTokens = c.model, c.estimate, c.used
		x.want.Limit, x.want.Capacity = c.model.room(1000)
		x.assumeScale(1000)
		assert.Equal(t, c.limit, x.want.Limit, c.name)
	}
}

func TestCountOfAPartOfTheWindowTeachesNothing(t *testing.T) {
	for _, x := range []*pendingTurn{{dropped: true}, {recovery: recovery{filesLeftOut: 1}}} {
		x.Estimate = 5000
		assert.Zero(t, x.learned(0).accepted)
	}
}

func TestOnlyLlamaServerSharesItsCache(t *testing.T) {
	assert.True(t, new(overflow).isCacheFull([]byte("Context size has been exceeded.")))
	assert.False(t, new(overflow).isCacheFull([]byte("Your input exceeds the context window of this model.")))
}

func TestImplausibleCountLeavesTheScale(t *testing.T) {
	var x pendingTurn
	x.model, x.Estimate = capacity{listed: 8000}, 2000
	assert.NotZero(t, x.learned(plausibleUsage(2000)).scale)
	assert.Zero(t, x.learned(plausibleUsage(2000)+1).scale, "the provider has counted a file")
}
