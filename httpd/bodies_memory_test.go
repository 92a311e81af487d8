package httpd

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/internal/quota"
)

func TestModelBodyLimit(t *testing.T) {
	// In MiB.
	for _, c := range []struct{ memory, maxBody, want, room int }{
		{0, 8, 64, 768}, {1024, 8, 64, 115}, {512, 8, 32, 57}, {256, 8, 16, 32}, {256, 1, 8, 28}, {256, 16, 128, 96},
	} {
		s := Server{cfg: Config{MaxBodyBytes: c.maxBody << 20, Memory: quota.Plan{Total: int64(c.memory) << 20}}}
		require.Equal(t, c.want<<20, s.modelBodyLimit(), "%+v", c)
		require.EqualValues(t, c.room, s.roomSize()>>20, "%+v", c)
	}
}

func TestModelBodyThatCannotFitIsRejected(t *testing.T) {
	provider, withGateway := newThinker(t)
	g := newRig(t, withGateway, func(c *Config) { c.Memory.Total = 4 << 20 }).serve()
	rejected := g.do("POST", chatPathOf("chat"), chatBody("fast", false, photo(256<<10)))
	require.Equal(t, 413, rejected.status)
	require.Contains(t, rejected.body, "too little memory")
	require.Zero(t, provider.calls.Load())

	accepted := g.do("POST", chatPathOf("chat"), chatBody("fast", false, photo(250<<10)))
	require.Equal(t, 200, accepted.status)
}
