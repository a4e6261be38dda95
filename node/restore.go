package node

import (
	"context"
	"io"
	"time"

	"choir.example/node/internal/restores"
	"choir.example/node/store"
	"choir.example/privacy/seal"
)

// RestoreReport says what a restored backup lacks.
// See [choir.example/node/internal/restores.Report].
type RestoreReport = restores.Report

// Restore is like store.Tables.Restore, but keeps an alert for what the backup lacks.
func (b *Budget) Restore(
	ctx context.Context, table string, file io.Reader, unlock seal.Unlock,
) ([]store.Import, error) {
	return b.restores.Restore(ctx, table, file, unlock)
}

// ReviewRestore briefly asks the coordinators what a restored backup still lacks. It returns nil if
// there is no restore to settle. With `confirm`, the owner declares their own erasures repeated.
func (n *Node) ReviewRestore(ctx context.Context, confirm bool) (*RestoreReport, error) {
	return n.restoreReviewer().Review(ctx, confirm, 4*time.Second)
}

func (n *Node) restoreReviewer() restores.Reviewer {
	return restores.Reviewer{Tracker: n.budget.restores, Orders: n.orders, Claim: n.sendClaim,
		Changes: n.SchemaChanges, TrainerData: n.eraser.TrainerData}
}

// ReviewRestore calls Node.ReviewRestore.
func (c *Controller) ReviewRestore(ctx context.Context, confirm bool) (*RestoreReport, error) {
	return callErasure[*RestoreReport](ctx, c, "review-restore", erasureRequest{Confirm: confirm})
}
