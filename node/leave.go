package node

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	"choir.example/internal/usererr"
	"choir.example/node/internal/erasure"
	"choir.example/node/internal/membership"
)

// Leaving holds the options for leaving a federation.
type Leaving struct {
	KeepRows bool `json:"keep_rows"` // keep the rows, their encryption keys and privacy ledger
	Force    bool `json:"force"`     // leave even without a receipt from the coordinators
}

// Left is the record that a node has left its federation.
// See [choir.example/node/internal/erasure.Note].
type Left = erasure.Note

// Leave permanently withdraws the node from its federation, whether or not the node is running. It
// makes [Node.Run] return, and the node cannot be started again. Afterwards, call Close and then
// FinishLeaving. If Leave fails, it can be retried. A device first carries out its orders.
func (n *Node) Leave(ctx context.Context, how Leaving) error {
	if err := n.budget.succession.CheckKeep(); how.KeepRows && err != nil {
		return err
	}
	quit := n.quit.Load()
	// If the node is not running, its list of coordinators may be outdated. Refresh the list first.
	if quit == nil {
		n.member.Discover(ctx, n.client.Addresses())
	}
	if n.cfg.Device && quit == nil && n.visit.Load() == nil {
		n.fetchLastOrders(ctx)
	}
	if err := n.checkNotWiping(); err != nil {
		return err
	}
	receipt, err := n.member.Withdraw(ctx)
	if err != nil && n.cfg.Device && !how.Force {
		// An app cannot pass --force, and needs no receipt if its membership has already ended.
		why := n.member.CheckStanding(ctx)
		if why == nil || errors.Is(why, membership.ErrOffline) {
			return fmt.Errorf("the node has not left: %w: %w", membership.ErrOffline, err)
		}
		how.Force = true
	}
	if err != nil && (!how.Force || ctx.Err() != nil) {
		return fmt.Errorf("no coordinator sent a receipt, so nothing was destroyed; try again, or use "+
			"--force to leave without a receipt: %w", usererr.WithKind(err, membership.ErrOffline))
	}
	if how.KeepRows {
		if err := n.erasures.Finish(ctx); err != nil {
			return fmt.Errorf("finish the pending erasure orders: %w", err)
		}
	}
	// A device's ledger passes on without a claim, which would link the two names in the audit log.
	if how.KeepRows && !n.cfg.Device {
		if err := n.budget.succession.Keep(); err != nil {
			return err
		}
	}
	left := &Left{Node: n.id.Name, KeepRows: how.KeepRows, Receipt: receipt}
	if !how.KeepRows && n.budget.succession.Read().Succession.Successor != "" {
		left.Destruction = n.signDestruction(n.eraser.TrainerData)
	}
	if err := left.Write(n.cfg.Dir); err != nil {
		return err
	}
	n.deps.Log.Warn("the node has left its federation")
	if quit != nil {
		(*quit)()
	}
	return nil
}

// HasLeft returns the record that Leave wrote in a node's directory, or nil if the node has not
// left.
func HasLeft(dir string) (*Left, error) { return erasure.ReadNote(dir) }

// FinishLeaving destroys the identity and models of a node that has left. It also destroys the rows
// and keys, unless Leaving.KeepRows was set. It waits until the node is closed, and is idempotent.
func FinishLeaving(ctx context.Context, dir string) (*Left, error) {
	return erasure.FinishLeaving(ctx, dir)
}

// handleLeave handles POST /v1/leave.
func (n *Node) handleLeave(r *http.Request) (any, error) {
	var how Leaving
	if _, _, err := decodeOrder(r, &how); err != nil {
		return nil, err
	}
	return struct{}{}, n.Leave(r.Context(), how)
}

// Leave calls Node.Leave.
func (c *Controller) Leave(ctx context.Context, how Leaving) error {
	body, err := encodeOrder(how, http.NoBody)
	if err != nil {
		return err
	}
	return c.call(ctx, http.MethodPost, "/v1/leave", body, &struct{}{})
}
