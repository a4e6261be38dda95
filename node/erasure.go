package node

import (
	"bytes"
	"context"
	"encoding/json"
	"net/http"

	"choir.example/node/internal/erasure"
	"choir.example/node/store"
)

// startRetention expires rows and carries out ordered erasures, now and until the returned function
// is called.
func (n *Node) startRetention(ctx context.Context) (stop func()) {
	stopExpiry, stopErasures := n.eraser.Start(ctx), n.erasures.Start(ctx)
	return func() {
		stopErasures()
		stopExpiry()
	}
}

// ErasureConfig has the delay and the daily limit of erasures that officers order.
type ErasureConfig = erasure.Config

// Erasure is an erasure that an officer has ordered, and whose rows are hidden.
type Erasure = erasure.Pending

// Erasures returns the ordered erasures whose rows are not destroyed yet, with the customers' ids.
func (n *Node) Erasures(context.Context) ([]Erasure, error) { return n.erasures.Pending(true), nil }

// CancelErasures refuses orders, brings their rows back into use, and returns the remaining ones.
func (n *Node) CancelErasures(ctx context.Context, orders []uint64) ([]Erasure, error) {
	if err := n.erasures.Cancel(ctx, orders); err != nil {
		return nil, err
	}
	return n.Erasures(ctx)
}

// ShowOwner returns what the node holds about an owner of rows, such as a customer: rows in all
// tables with an owner column, and remembered predictions.
func (n *Node) ShowOwner(ctx context.Context, id string) (*store.Owned, error) {
	o, err := n.eraser.Show(ctx, id)
	if err != nil {
		return nil, err
	}
	// It asks even without rows, or the call would tell a coordinator that the node has the owner.
	if all, err := n.client.GetLearnt(ctx); err != nil {
		o.ReleasesUnknown = err.Error()
	} else {
		erasure.AddAffectedModels(o, all, n.outbox.Journal.LastSent)
	}
	return o, nil
}

// EraseOwner destroys what ShowOwner returns, and keeps the owner's earlier rows out from then on.
// It returns their numbers, and the gaps that it could not reach. The node need not run. See
// docs/how-to/retention.md for what remains.
func (n *Node) EraseOwner(ctx context.Context, id string) (*store.Owned, error) {
	return n.eraser.Erase(ctx, id)
}

// EraseOwnerless destroys the rows that lack an owner in tables with an owner column, and forgets
// such predictions. It returns their numbers. Without confirm it only counts them.
func (n *Node) EraseOwnerless(ctx context.Context, confirm bool) (*store.Owned, error) {
	return n.eraser.Ownerless(ctx, confirm)
}

// LiftTombstone lets rows of an erased owner in again. See store.Tables.Lift.
func (n *Node) LiftTombstone(_ context.Context, id string, earlier bool) (*store.Tombstone, error) {
	return n.tables.Lift(id, earlier)
}

// Expire hides expired rows now. With confirm it destroys them, whatever the node was waiting for.
func (n *Node) Expire(ctx context.Context, confirm bool) ([]store.Expiry, error) {
	return n.eraser.Sweep(ctx, store.Sweep{Confirm: confirm})
}

// erasureRequest is the body of the requests below. An id is never part of a URL.
type erasureRequest struct {
	Owner   string   `json:"owner,omitempty"`
	Earlier bool     `json:"earlier,omitempty"`
	Confirm bool     `json:"confirm,omitempty"`
	Orders  []uint64 `json:"orders,omitempty"`
}

// serveRetention adds the handlers that show, erase and expire rows.
func (n *Node) serveRetention(mux *http.ServeMux) {
	handle := func(name string, f func(context.Context, erasureRequest) (any, error)) {
		mux.HandleFunc("POST /v1/data/"+name, jsonHandler(func(r *http.Request) (any, error) {
			var q erasureRequest
			if _, _, err := decodeOrder(r, &q); err != nil {
				return nil, err
			}
			return f(r.Context(), q)
		}))
	}
	handle("show",
		func(ctx context.Context, q erasureRequest) (any, error) { return n.ShowOwner(ctx, q.Owner) })
	handle("erase",
		func(ctx context.Context, q erasureRequest) (any, error) { return n.EraseOwner(ctx, q.Owner) })
	handle("ownerless", func(ctx context.Context, q erasureRequest) (any, error) {
		return n.EraseOwnerless(ctx, q.Confirm)
	})
	handle("lift", func(ctx context.Context, q erasureRequest) (any, error) {
		return n.LiftTombstone(ctx, q.Owner, q.Earlier)
	})
	handle("erasures",
		func(ctx context.Context, _ erasureRequest) (any, error) { return n.Erasures(ctx) })
	handle("cancel", func(ctx context.Context, q erasureRequest) (any, error) {
		return n.CancelErasures(ctx, q.Orders)
	})
	handle("expire",
		func(ctx context.Context, q erasureRequest) (any, error) { return n.Expire(ctx, q.Confirm) })
}

func callErasure[T any](
	ctx context.Context, c *Controller, name string, q erasureRequest,
) (out T, err error) {
	body, err := json.Marshal(q)
	if err == nil {
		err = c.call(ctx, http.MethodPost, "/v1/data/"+name, bytes.NewReader(append(body, '\n')), &out)
	}
	return out, err
}

// ShowOwner is Node.ShowOwner for a running node.
func (c *Controller) ShowOwner(ctx context.Context, id string) (*store.Owned, error) {
	return callErasure[*store.Owned](ctx, c, "show", erasureRequest{Owner: id})
}

// EraseOwner is Node.EraseOwner for a running node.
func (c *Controller) EraseOwner(ctx context.Context, id string) (*store.Owned, error) {
	return callErasure[*store.Owned](ctx, c, "erase", erasureRequest{Owner: id})
}

// EraseOwnerless is Node.EraseOwnerless for a running node.
func (c *Controller) EraseOwnerless(ctx context.Context, confirm bool) (*store.Owned, error) {
	return callErasure[*store.Owned](ctx, c, "ownerless", erasureRequest{Confirm: confirm})
}

// LiftTombstone is Node.LiftTombstone for a running node.
func (c *Controller) LiftTombstone(
	ctx context.Context, id string, earlier bool,
) (*store.Tombstone, error) {
	return callErasure[*store.Tombstone](ctx, c, "lift", erasureRequest{Owner: id, Earlier: earlier})
}

// Expire is Node.Expire for a running node.
func (c *Controller) Expire(ctx context.Context, confirm bool) ([]store.Expiry, error) {
	return callErasure[[]store.Expiry](ctx, c, "expire", erasureRequest{Confirm: confirm})
}

// Erasures is Node.Erasures for a running node.
func (c *Controller) Erasures(ctx context.Context) ([]Erasure, error) {
	return callErasure[[]Erasure](ctx, c, "erasures", erasureRequest{})
}

// CancelErasures is Node.CancelErasures for a running node.
func (c *Controller) CancelErasures(ctx context.Context, orders []uint64) ([]Erasure, error) {
	return callErasure[[]Erasure](ctx, c, "cancel", erasureRequest{Orders: orders})
}
