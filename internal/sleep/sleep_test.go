package sleep

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestFor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		cause := errors.New("the node stops")
		ctx, cancel := context.WithTimeoutCause(t.Context(), time.Minute, cause)
		defer cancel()
		require.NoError(t, For(ctx, time.Second))
		require.Equal(t, time.Second, time.Since(began))
		require.Equal(t, cause, For(ctx, time.Hour))
		require.Equal(t, time.Minute, time.Since(began))
	})
}
