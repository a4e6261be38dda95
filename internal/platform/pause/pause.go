// Package pause provides a sleep that a context can cancel.
package pause

import (
	"context"
	"time"
)

// For sleeps for d. If ctx is done first, it returns ctx.Err().
func For(ctx context.Context, d time.Duration) error {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-t.C:
		return nil
	}
}
