package node

import (
	"context"
	"sync"

	"choir.example/node/internal/orders"
	"choir.example/privacy/audit"
)

// openOrders reads the orders that the node has verified, and names the handler of each action.
func (n *Node) openOrders() error {
	n.orders = &orders.Follower{Node: n.id.Name, Key: n.id.Key, Log: n.deps.Log, Now: n.deps.Now,
		Roots: n.id.Roots.Lineage, Sync: n.client.SyncOrders,
		Committed: n.witnessed,
		Obey:      map[string]orders.Handler{audit.OrderRecall: n.obeyRecall}}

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
