package node

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"net/http"

	"choir.example/node/internal/erasure"
	"choir.example/node/store"
)

// startRetention removes rows whose retention period has ended, and executes erasure orders. It
// does both once immediately, and then keeps doing so in the background until stop is called.
func (n *Node) startRetention(ctx context.Context) (stop func()) {
	stopExpiry, stopErasures := n.eraser.Start(ctx), n.erasures.Start(ctx)
	return func() {
		stopErasures()
		stopExpiry()
	}
}

// dropPersonal destroys the personal models and each trainer's task.state, which may hold rows.
func (n *Node) dropPersonal() (resume func(), err error) {
	resumeModels, err := n.adapter.Suspend()
	resumeState, stateErr := n.trainer.StrategyState.DropTaskState()
	return func() {
		resumeState()
		resumeModels()
	}, errors.Join(err, stateErr)
}

// ErasureConfig holds the delay and the daily limit for officers' erasure orders.
// See [choir.example/node/internal/erasure.Config].
type ErasureConfig = erasure.Config

// Erasure is an erasure order that the node has not carried out yet. The customer's rows are
// already hidden, but have not been destroyed. See [choir.example/node/internal/erasure.Pending].
type Erasure = erasure.Pending

// Erasures returns the erasure orders whose rows have not been destroyed yet, including the
// customers' ids.
func (n *Node) Erasures(context.Context) ([]Erasure, error) { return n.erasures.Pending(true), nil }

// CancelErasures rejects the given erasure orders and makes their rows usable again. It returns the
// orders that are still pending.
func (n *Node) CancelErasures(ctx context.Context, orders []uint64) ([]Erasure, error) {
	if err := n.erasures.Cancel(ctx, orders); err != nil {
		return nil, err
	}
	return n.Erasures(ctx)
}

// ShowOwner returns the data that the node holds about a row owner, such as a customer: the owner's
// rows in all tables that have an owner column, and the owner's cached predictions. It includes the
// guest events in the owner's sessions. The id "session:ID" names the guest of one session.
func (n *Node) ShowOwner(ctx context.Context, id string) (*store.Owned, error) {
	o, err := n.eraser.Show(ctx, id)
	if err != nil {
		return nil, err
	}
	// Ask a coordinator for the data needed to list the releases that this customer's rows may have
	// affected. Send the request even if the customer has no rows here. Otherwise the request
	// itself would reveal that the node has data about the customer.
	if all, err := n.client.GetLearnt(ctx); err != nil {
		o.ReleasesUnknown = err.Error()
	} else {
		erasure.AddAffectedModels(o, all, n.outbox.Journal.LastSent)
		if len(o.Releases) == 0 {
			o.ReleasesUnknown = n.budget.restores.UnrecordedOrigin()
		}
	}
	return o, nil
}

// EraseOwner destroys the data that ShowOwner returns, and blocks the owner's earlier rows from
// being stored again. It returns the numbers of erased rows and predictions, and any data that it
// could not erase. The node does not have to be running. See docs/reference/erasure.md for what
// remains after an erasure.
func (n *Node) EraseOwner(ctx context.Context, id string) (*store.Owned, error) {
	return n.eraser.Erase(ctx, id)
}

// LiftTombstone allows the rows of an erased owner to be stored again. See store.Tables.Lift.
func (n *Node) LiftTombstone(_ context.Context, id string, earlier bool) (*store.Tombstone, error) {
	return n.tables.Lift(id, earlier)
}

// Expire immediately hides the rows whose retention period has ended. If confirm is true, it also
// destroys those rows without any further waiting period.
func (n *Node) Expire(ctx context.Context, confirm bool) ([]store.Expiry, error) {
	return n.eraser.Sweep(ctx, store.Sweep{Confirm: confirm})
}

// erasureRequest is the body of the control socket requests that show, erase and expire rows. A
// customer's id is always sent in the body, never in a URL.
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
	handle("lift", func(ctx context.Context, q erasureRequest) (any, error) {
		return n.LiftTombstone(ctx, q.Owner, q.Earlier)
	})
	handle("erasures",
		func(ctx context.Context, _ erasureRequest) (any, error) { return n.Erasures(ctx) })
	handle("cancel", func(ctx context.Context, q erasureRequest) (any, error) {
		return n.CancelErasures(ctx, q.Orders)
	})
	handle("review-restore", func(ctx context.Context, q erasureRequest) (any, error) {
		return n.ReviewRestore(ctx, q.Confirm)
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

// ShowOwner calls Node.ShowOwner on the running node.
func (c *Controller) ShowOwner(ctx context.Context, id string) (*store.Owned, error) {
	return callErasure[*store.Owned](ctx, c, "show", erasureRequest{Owner: id})
}

// EraseOwner calls Node.EraseOwner on the running node.
func (c *Controller) EraseOwner(ctx context.Context, id string) (*store.Owned, error) {
	return callErasure[*store.Owned](ctx, c, "erase", erasureRequest{Owner: id})
}

// LiftTombstone calls Node.LiftTombstone on the running node.
func (c *Controller) LiftTombstone(
	ctx context.Context, id string, earlier bool,
) (*store.Tombstone, error) {
	return callErasure[*store.Tombstone](ctx, c, "lift", erasureRequest{Owner: id, Earlier: earlier})
}

// Expire calls Node.Expire on the running node.
func (c *Controller) Expire(ctx context.Context, confirm bool) ([]store.Expiry, error) {
	return callErasure[[]store.Expiry](ctx, c, "expire", erasureRequest{Confirm: confirm})
}

// Erasures calls Node.Erasures on the running node.
func (c *Controller) Erasures(ctx context.Context) ([]Erasure, error) {
	return callErasure[[]Erasure](ctx, c, "erasures", erasureRequest{})
}

// CancelErasures calls Node.CancelErasures on the running node.
func (c *Controller) CancelErasures(ctx context.Context, orders []uint64) ([]Erasure, error) {
	return callErasure[[]Erasure](ctx, c, "cancel", erasureRequest{Orders: orders})
}
