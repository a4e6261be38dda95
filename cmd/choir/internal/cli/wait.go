package cli

import (
	"context"
	"time"
)

// WaitFlag is the flag --wait, for scripts that run a command right after they have started a
// daemon.
type WaitFlag struct {
	Wait time.Duration `help:"Keep trying for this long, such as 30s." placeholder:"DURATION"`
}

// Retry repeats do until it succeeds or the time is over, and returns its last error.
func (w WaitFlag) Retry(ctx context.Context, do func() error) error {
	ctx, cancel := context.WithTimeout(ctx, w.Wait)
	defer cancel()
	ticker := time.NewTicker(200 * time.Millisecond)
	defer ticker.Stop()
	for {
		err := do()
		if err == nil || ctx.Err() != nil {
			return err
		}
		select {
		case <-ctx.Done():
		case <-ticker.C:
		}
	}
}
