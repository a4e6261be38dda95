package node

import (
	"context"
	"errors"
	"sync"

	"choir.example/internal/wire/rpc"
	"choir.example/node/internal/orders"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"
)

// openOrders reads the orders that the node has verified, and names the handler of each action.
func (n *Node) openOrders() error {
	n.orders = &orders.Follower{Node: n.id.name, Key: n.id.key, Log: n.deps.Log, Now: n.deps.Now,
		Roots: n.id.roots.lineage, Sync: n.client.syncOrders,
		Committed: n.witnessed,
		Obey:      map[string]orders.Handler{}}
	n.client.revoked = n.orders.Inquire
	return n.orders.Open(n.cfg.Dir, n.box)
}

// followOrders obeys orders, and follows the heads that prove them, until ctx ends or the returned
// function is called.
func (n *Node) followOrders(ctx context.Context) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var wg sync.WaitGroup
	wg.Go(func() { n.orders.Run(ctx) })
	wg.Go(func() { n.witness.Run(ctx) })
	return func() {
		cancel()
		wg.Wait()
	}
}

// syncOrders asks one coordinator after the other, once each, until take accepts the reply.
func (c *client) syncOrders(
	ctx context.Context, req *choirv1.SyncOrdersRequest, take func(*choirv1.SyncOrdersReply) error,
) error {
	if errors.Is(c.reachability.check(), errRevoked) {
		return c.inquireOrders(ctx, req, take)
	}
	return c.once(ctx, &route{}, func(ctx context.Context, l *link) error {
		return l.call(ctx, callTimeout, always, func(ctx context.Context, _ *watchdog) error {
			reply, err := choirv1.NewOrdersClient(l.conn).Sync(ctx, req)
			if err != nil {
				return err
			}
			return take(reply)
		})
	})
}

// inquireOrders is syncOrders for a revoked node, whose certificate fails each handshake.
func (c *client) inquireOrders(
	ctx context.Context, req *choirv1.SyncOrdersRequest, take func(*choirv1.SyncOrdersReply) error,
) (err error) {
	chain := c.certificate()
	req.Member = &choirv1.MembershipRequest{Chain: chain,
		Signature: seal.ProveMembership(c.id.key, chain[0])}
	ask := func(address string) error {
		conn, err := rpc.Dial(address, dialWithin(c.patience(inquiryDial), c.dial), c.tls(nil))
		if err != nil {
			return err
		}
		defer conn.Close()
		ctx, cancel := context.WithTimeout(ctx, c.patience(inquiryTimeout))
		defer cancel()
		reply, err := choirv1.NewOrdersClient(conn).Sync(ctx, req)
		if err != nil {
			return err
		}
		return take(reply)
	}
	for _, address := range c.addressesInOrder() {
		if err = ask(address); err == nil {
			break
		}
	}
	return err
}
