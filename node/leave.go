package node

import (
	"context"
	"fmt"
	"net/http"

	"choir.example/node/internal/erasure"
)

// Leaving says how a node leaves its federation.
type Leaving struct {
	KeepRows bool `json:"keep_rows"` // with their keys and their privacy ledger
	Force    bool `json:"force"`     // leave even if the coordinators do not prove that they know
}

// Left says that a node has left its federation.
type Left = erasure.Note

// Leave withdraws the node for good, whether it runs or not. Run then returns, and the node does
// not start again. Close it and call FinishLeaving. After an error, Leave may be repeated.
func (n *Node) Leave(ctx context.Context, how Leaving) error {
	if err := n.budget.succession.CheckKeep(); how.KeepRows && err != nil {
		return err
	}
	quit := n.quit.Load()
	if quit == nil { // the coordinators may have changed since it ran
		n.member.Discover(ctx, n.client.Addresses())
	}
	receipt, err := n.member.Withdraw(ctx)
	if err != nil && (!how.Force || ctx.Err() != nil) {
		return fmt.Errorf("no coordinator gave a receipt, so nothing was destroyed; try again, or "+
			"leave without one by --force: %w", err)
	}
	if how.KeepRows {
		if err := n.erasures.Finish(ctx); err != nil {
			return fmt.Errorf("finish the ordered erasures: %w", err)
		}
		if err := n.budget.succession.Keep(); err != nil {
			return err
		}
	}
	if err := (&Left{Node: n.id.Name, KeepRows: how.KeepRows, Receipt: receipt}).Write(
		n.cfg.Dir); err != nil {
		return err
	}
	n.deps.Log.Warn("the node has left its federation")
	if quit != nil {
		(*quit)()
	}
	return nil
}

// HasLeft returns nil unless Leave has succeeded in a directory.
func HasLeft(dir string) (*Left, error) { return erasure.ReadNote(dir) }

// FinishLeaving destroys the identity and models of a node that has left, and its rows and keys
// unless it keeps them. It waits until the node is closed, and may be repeated.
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

// Leave is Node.Leave for a running node.
func (c *Controller) Leave(ctx context.Context, how Leaving) error {
	body, err := encodeOrder(how, http.NoBody)
	if err != nil {
		return err
	}
	return c.call(ctx, http.MethodPost, "/v1/leave", body, &struct{}{})
}
