package transport

import (
	"context"

	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"
)

// GetRelease requests a release from each coordinator in turn, and passes each response to the
// callback `take`. It stops as soon as the callback returns nil. Each coordinator is tried once.
func (c *Client) GetRelease(
	ctx context.Context, ref *choirv1.ReleaseRef, head *choirv1.ProveHeadRequest,
	take func(rel *choirv1.Release, address string) error,
) error {
	return c.tryEach(ctx, &route{}, func(ctx context.Context, l *link) error {
		return l.call(ctx, CallTimeout, forever, func(ctx context.Context, _ *watchdog) error {
			rel, err := l.GetRelease(ctx,
				&choirv1.ReleaseRequest{Model: ref.Model, Version: ref.Version, Head: head})
			if err != nil {
				return err
			}
			return take(rel, l.address)
		})
	})
}

// SyncOrders requests erasure and recall orders from each coordinator in turn, and passes each
// response to the callback `take`. It stops as soon as the callback returns nil. Each coordinator
// is tried once.
func (c *Client) SyncOrders(
	ctx context.Context, req *choirv1.SyncOrdersRequest, take func(*choirv1.SyncOrdersReply) error,
) error {
	if c.IsRevoked() {
		return c.inquireOrders(ctx, req, take)
	}
	return c.tryEach(ctx, &route{}, func(ctx context.Context, l *link) error {
		return l.call(ctx, CallTimeout, forever, func(ctx context.Context, _ *watchdog) error {
			reply, err := choirv1.NewOrdersClient(l.conn).Sync(ctx, req)
			if err != nil {
				return err
			}
			return take(reply)
		})
	})
}

// inquireOrders implements SyncOrders for a revoked node. It connects without a client certificate,
// because presenting the revoked certificate would make the TLS handshake fail.
func (c *Client) inquireOrders(
	ctx context.Context, req *choirv1.SyncOrdersRequest, take func(*choirv1.SyncOrdersReply) error,
) (err error) {
	chain := c.Certificate()
	req.Member = &choirv1.MembershipRequest{Chain: chain,
		Signature: seal.ProveMembership(c.id.Key, chain[0])}
	ask := func(address string) error {
		conn, err := c.dialAnonymously(address)
		if err != nil {
			return err
		}
		defer conn.Close()
		ctx, cancel := context.WithTimeout(ctx, c.Timeout(InquiryTimeout))
		defer cancel()
		reply, err := choirv1.NewOrdersClient(conn).Sync(ctx, req)
		if err != nil {
			return err
		}
		return take(reply)
	}
	for _, address := range c.Addresses() {
		if err = ask(address); err == nil {
			break
		}
	}
	return err
}

// ProveHead requests a proof for a log head from each coordinator in turn, and passes each response
// to the callback `take`. It stops as soon as the callback returns nil. Each coordinator is tried
// once.
func (c *Client) ProveHead(
	ctx context.Context, req *choirv1.ProveHeadRequest, take func(*choirv1.ProveHeadReply) error,
) error {
	return c.tryEach(ctx, &route{}, func(ctx context.Context, l *link) error {
		return l.call(ctx, CallTimeout, forever, func(ctx context.Context, _ *watchdog) error {
			reply, err := l.proveHead(ctx, req)
			if err != nil {
				return err
			}
			return take(reply)
		})
	})
}

// ClaimSuccession asks the coordinators to recognise this node as the replacement of an earlier
// node. It tries each coordinator once, until one accepts or rejects the request. The callback
// `isAnswer` must return true for an error that is a rejection, and false for a failed call.
func (c *Client) ClaimSuccession(
	ctx context.Context, req *choirv1.SucceedRequest, isAnswer func(error) bool,
) (reply *choirv1.SucceedReply, err error) {
	var refusal error
	err = c.tryEach(ctx, &route{}, func(ctx context.Context, l *link) error {
		return l.call(ctx, CallTimeout, forever, func(ctx context.Context, _ *watchdog) error {
			reply, refusal = choirv1.NewSuccessionsClient(l.conn).Succeed(ctx, req)
			if isAnswer(refusal) {
				return nil
			}
			return refusal
		})
	})
	if err != nil {
		return nil, err
	}
	return reply, refusal
}

// ListReplacements asks one coordinator after another for proofs of key replacements, until `take`
// accepts them.
func (c *Client) ListReplacements(
	ctx context.Context, req *choirv1.ReplacementsRequest, take func(proofs [][]byte) error,
) error {
	return c.tryEach(ctx, &route{}, func(ctx context.Context, l *link) error {
		return l.call(ctx, CallTimeout, forever, func(ctx context.Context, _ *watchdog) error {
			reply, err := choirv1.NewReplacementsClient(l.conn).List(ctx, req)
			if err != nil {
				return err
			}
			return take(reply.Proofs)
		})
	})
}

// GetLearnt asks which models were trained on this node's updates. It tries each coordinator only
// once, because a user is waiting for the result.
func (c *Client) GetLearnt(ctx context.Context) (all *choirv1.LearntReply, err error) {
	ctx, cancel := context.WithTimeout(ctx, c.Timeout(CallTimeout))
	defer cancel()
	err = c.tryEach(ctx, &route{}, func(ctx context.Context, l *link) error {
		return l.call(ctx, CallTimeout, forever, func(ctx context.Context, _ *watchdog) error {
			reply, err := choirv1.NewLineageClient(l.conn).Learnt(ctx, &choirv1.LearntRequest{})
			all = reply
			return err
		})
	})
	return all, err
}
