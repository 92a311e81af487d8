package node

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/internal/ops"
	"github.com/fastpaca/context-store/internal/quota"
)

func TestMemoryPlan(t *testing.T) {
	// All in MiB, rounded down. queue stands for each queue and cache of 32 MiB. workers is of 64 processors.
	type sizes struct{ messages, active, requests, quota, inflight, queue, log, garbage, ceiling, workers int64 }
	allSet := map[string]string{"memory-limit-bytes": "100MiB", "inflight-bytes": "32MiB", "wal-soft-limit-bytes": "1GiB"}
	for _, c := range []struct {
		total int64
		flags map[string]string
		want  sizes
	}{
		{128, nil, sizes{76, 25, 14, 4, 11, 4, 184, 8, 95, 1}},
		{256, nil, sizes{153, 51, 28, 9, 14, 8, 304, 16, 191, 2}},
		{512, nil, sizes{307, 211, 57, 19, 20, 16, 544, 32, 383, 4}},
		{768, nil, sizes{460, 412, 86, 28, 26, 24, 784, 48, 575, 6}},
		{256, allSet, sizes{100, 100, 24, 8, 32, 8, 1024, 16, 191, 2}},
		{256, map[string]string{"max-body-bytes": "16MiB"}, sizes{153, 51, 28, 9, 20, 8, 304, 16, 191, 2}},
		{256, map[string]string{"park-after-ms": "0"}, sizes{153, 153, 28, 9, 14, 8, 304, 16, 191, 2}},

		// These are the values of 0.7.0.
		{1024, nil, sizes{614, 614, 115, 38, 32, 32, 1024, 64, 767, 64}},
		{4096, nil, sizes{2457, 2457, 460, 153, 32, 32, 1024, 64, 3071, 64}},
		{16384, nil, sizes{9830, 9830, 1843, 256, 32, 32, 1024, 64, 12287, 64}},
		{4096, allSet, sizes{100, 100, 96, 32, 32, 32, 1024, 64, 400, 64}},
		{0, nil, sizes{0, 0, 768, 256, 32, 32, 1024, 64, 0, 64}},
	} {
		cfg, _, err := load(c.flags, func(string) (string, bool) { return "", false })
		require.NoError(t, err)
		before := cfg
		cfg.planMemory(c.total << 20)
		plan := cfg.memory
		require.Equal(t, c.want, sizes{
			messages: plan.Messages() >> 20,
			active:   plan.Active() >> 20,
			requests: plan.Requests() >> 20,
			quota:    plan.Quota() >> 20,
			inflight: cfg.inflightBytes >> 20,
			queue:    plan.Scale(32<<20) >> 20,
			log:      cfg.walSoftBytes >> 20,
			garbage:  plan.Garbage() >> 20,
			ceiling:  plan.Ceiling() >> 20,
			workers:  int64(plan.Workers(64)),
		}, "%d MiB, %v", c.total, c.flags)
		require.Equal(t, before.segmentBytes, cfg.segmentBytes)
		require.Equal(t, before.walHardBytes, cfg.walHardBytes)
	}
}

func TestBodyLimits(t *testing.T) {
	for _, c := range []struct {
		total       int64
		flags       map[string]string
		body, model int // in MiB, as total
	}{
		{0, nil, 16, 64},
		{3072, nil, 16, 64},
		{4096, nil, 16, 64},
		{1024, nil, 8, 64},
		{4096, map[string]string{"memory-limit-bytes": "614MiB"}, 8, 64},
		{4096, map[string]string{"wal-segment-bytes": "16MiB"}, 8, 64},
		{4096, map[string]string{"inflight-bytes": "12MiB"}, 8, 64},
		{4096, map[string]string{"inflight-bytes": "17MiB"}, 16, 64},
		{4096, map[string]string{"max-body-bytes": "1MiB"}, 1, 8},
		{256, map[string]string{"max-body-bytes": "16MiB"}, 16, 128},
	} {
		cfg, _, err := load(c.flags, func(string) (string, bool) { return "", false })
		require.NoError(t, err)
		cfg.planMemory(c.total << 20)
		require.Equal(t, [2]int{c.body << 20, c.model << 20}, [2]int{cfg.maxBodyBytes, cfg.modelBodyBytes()}, "%+v", c)
		require.Equal(t, c.body > 1, cfg.maxCommandBytes() > 16<<20, "%+v", c)
	}
}

func TestNodeWarnsBelowTheMinimumOfMemory(t *testing.T) {
	for total, warns := range map[int64]bool{0: false, 255 << 20: true, 256 << 20: false} {
		out := &lockedBuffer{}
		log := ops.NewLogger(out, ops.LevelWarn)
		warnLowMemory(quota.Plan{Total: total}, log)
		log.Close()
		require.Equal(t, warns, strings.Contains(out.String(), "at least 256 MiB"), total)
	}
}
