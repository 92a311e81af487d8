// Package sleep has the sleep with a context that the standard library lacks.
package sleep

import (
	"context"
	"time"
)

// For waits for d, or returns the cause with which ctx has ended.
func For(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}
