package node

import (
	"context"
	"slices"
	"time"

	choirv1 "choir.example/proto/choir/v1"
)

// goodbyeTimeout is how long a stopping node waits for one coordinator. It tries two.
const goodbyeTimeout = 250 * time.Millisecond

// stopped is the reason for declining a task that was under way when the node stopped. Its update
// may be in the spool. If the attempt still runs when the node starts again, the node sends it.
const stopped = "it was stopped"

// sayGoodbye tells a coordinator that the node stops, so that no round waits for it, unless it has a
// slow transfer to resume. A node of an experiment does not: when the experiment continues, the node
// works as if it had never stopped.
func (n *Node) sayGoodbye(ctx context.Context, finished []*choirv1.RoundKey) {
	if n.deps.Lab != nil {
		return
	}
	req := n.request(finished)
	req.WaitMs, req.Leaving, req.Working = 0, true, n.paused
	req.Resting = true // for older coordinators, which do not know Leaving
	n.client.goodbye(context.WithoutCancel(ctx), req)
}

// goodbye polls one last time. It tries the last polled coordinator, which would miss the node, and
// then the next one.
func (c *client) goodbye(ctx context.Context, req *choirv1.PollRequest) {
	addresses := c.addressesInOrder()
	if i := slices.Index(addresses, c.polled); i > 0 {
		addresses = slices.Insert(slices.Delete(addresses, i, i+1), 0, c.polled)
	}
	for _, address := range addresses[:min(2, len(addresses))] {
		err := c.lastPoll(ctx, address, req)
		if err == nil {
			return
		}
		c.log.Debug("goodbye to a coordinator failed", "address", address, "error", err)
	}
}

func (c *client) lastPoll(ctx context.Context, address string, req *choirv1.PollRequest) error {
	ctx, cancel := context.WithTimeout(ctx, goodbyeTimeout)
	defer cancel()
	l, err := c.to(address)
	if err == nil {
		_, err = l.Poll(ctx, req)
	}
	return err
}
