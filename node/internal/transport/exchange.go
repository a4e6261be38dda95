package transport

import (
	"context"
	"time"

	"choir.example/internal/platform/pause"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// minExchangeWait is the minimum time for which Exchange asks a coordinator to hold a call open
// while it waits for the next step. Each new call resends the node's message, so short waits would
// waste traffic.
const minExchangeWait = 5 * time.Second

// Exchange sends the node's message for one step of a masked round to any coordinator. It repeats
// the call until the round is over or moves to another step. If the coordinator stops sending data,
// Exchange checks whether it is still alive, as Poll does.
func (c *Client) Exchange(
	ctx context.Context, req *choirv1.ExchangeRequest, wait time.Duration,
) (reply *choirv1.ExchangeReply, err error) {
	wait = max(wait, minExchangeWait)
	req.WaitMs = uint64(wait.Milliseconds())
	began, r := time.Now(), &route{}
	ask := func(ctx context.Context, l *link) (err error) {
		probeFor := max(EagerTime-time.Since(began), c.Timeout(2*quietTimeout))
		err = l.call(ctx, wait+CallTimeout, probeFor, func(ctx context.Context, _ *watchdog) error {
			reply, err = choirv1.NewMaskingClient(l.conn).Exchange(ctx, req)
			return err
		})
		if status.Code(err) == codes.InvalidArgument {
			return Permanent(err)
		}
		return err
	}
	for {
		asked := time.Now()
		if err := c.retry(ctx, r, ask); err != nil {
			return nil, err
		}
		c.path.recordBusy(time.Duration(reply.BusyMs) * time.Millisecond)
		if reply.Over || reply.Step != req.Step {
			return reply, nil
		}
		// Avoid a busy loop if the coordinator responds immediately.
		if err := pause.For(ctx, 5*MinBackoff-time.Since(asked)); err != nil {
			return nil, err
		}
	}
}
