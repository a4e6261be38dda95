package transport

import (
	"context"
	"time"

	"choir.example/internal/platform/pause"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// SettleTimeout is how long GetOutcome retries on a fast connection.
const SettleTimeout = 30 * time.Second

// Deliver uploads an encrypted update and passes the coordinator's response (a receipt or a signed
// refusal) to the accept callback. It retries until the callback returns nil or ctx is done.
func (c *Client) Deliver(
	ctx context.Context, u *Upload, accept func(*choirv1.Outcome) error,
) error {
	return c.retry(ctx, &u.route, func(ctx context.Context, l *link) error {
		out, err := u.send(ctx, l)
		if err == nil {
			return accept(out)
		}
		if status.Code(err) == codes.InvalidArgument {
			// The coordinator rejected the update without signing a refusal, so the node has no
			// final outcome. Keep retrying: once the round ends, the coordinator returns a signed
			// refusal.
			c.log.Warn("update rejected without a signed refusal", "job", u.Key.GetJob(),
				"round", u.Key.GetRound(), "attempt", u.Key.GetAttempt(), "error", err)
			// If ctx is cancelled during the pause, c.retry detects that and returns.
			_ = pause.For(ctx, MaxInitialBackoff)
		}
		return err
	})
}

// GetOutcome requests the outcome of an update, retrying until accept returns nil. It returns a
// permanent error if the coordinators have no record of the round.
func (c *Client) GetOutcome(
	ctx context.Context, key *choirv1.RoundKey, update [32]byte, accept func(*choirv1.Outcome) error,
) error {
	ctx, cancel := context.WithTimeout(ctx, c.Timeout(SettleTimeout))
	defer cancel()
	return c.retry(ctx, &route{}, func(ctx context.Context, l *link) error {
		var out *choirv1.Outcome
		err := l.call(ctx, CallTimeout, forever, func(ctx context.Context, _ *watchdog) (err error) {
			out, err = l.GetOutcome(ctx, &choirv1.OutcomeRequest{Key: key, Update: update[:]})
			return err
		})
		if status.Code(err) == codes.NotFound {
			return Permanent(err)
		}
		if err != nil {
			return err
		}
		return accept(out)
	})
}
