package cli

import (
	"context"
	"time"
)

// WaitFlag adds the --wait flag, which makes a command retry until it succeeds or a timeout passes.
// The flag is for scripts that run the command right after starting a daemon.
type WaitFlag struct {
	Wait time.Duration `help:"Keep trying for this long, such as 30s." placeholder:"DURATION"`
}

// Retry calls the given function until it succeeds or the --wait duration has passed. It returns
// the result of the last call.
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
