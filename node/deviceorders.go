package node

import (
	"context"
	"errors"
	"time"

	"choir.example/internal/platform/pause"
	"choir.example/node/internal/erasure"
	"choir.example/node/internal/orders"
	"choir.example/privacy/audit"
	"choir.example/privacy/seal"
)

// ErrReopen is returned by a device's Work, Run and Leave after an order to erase all its rows.
// Close the node and call New, which destroys them, and then repeat the call. Package mobile does
// this automatically.
var ErrReopen = errors.New("an officer has ordered the erasure of this device; open the node again")

const (
	// lastOrdersTimeout limits how long orders can delay a person who wants to leave.
	lastOrdersTimeout = 15 * time.Second
	lastOrdersRetry   = 500 * time.Millisecond
)

// wipeHandler returns the handler of orders to erase the device.
func (n *Node) wipeHandler(dataKey *seal.Box) orders.Handler {
	return func(ctx context.Context, o *audit.Order, _ []byte) (string, error) {
		err := n.erasures.Wipe(ctx, o, n.eraser.TrainerData, func() error {
			// Tables that have lost their tombstones reject all rows anyway.
			if err := n.tables.BlockEarlierRows(ctx); err != nil && n.tables.LostTombstones() == nil {
				return err
			}
			return erasure.BeginWipe(n.cfg.Dir, dataKey, n.tables)
		})
		if stop := n.stopTasks.Load(); stop != nil && n.checkNotWiping() != nil {
			(*stop)()
		}
		return "", err
	}
}

func (n *Node) checkNotWiping() error {
	if n.cfg.Device && erasure.IsWiping(n.cfg.Dir) {
		return ErrReopen
	}
	return nil
}

// fetchLastOrders executes and confirms an idle device's orders if it can, because none reaches it
// once it has left.
func (n *Node) fetchLastOrders(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, lastOrdersTimeout)
	defer cancel()
	n.member.Reconnect()
	defer n.client.Close()
	defer n.releases.Start(ctx)() // a recall waits for this loop
	n.member.RenewIfDue(ctx)
	for {
		settled, err := n.orders.Fetch(ctx)
		unreachable := err != nil && n.member.CheckStanding(ctx) != nil
		if settled || unreachable || n.checkNotWiping() != nil || pause.For(ctx, lastOrdersRetry) != nil {
			return
		}
	}
}
