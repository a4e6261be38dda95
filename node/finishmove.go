package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"choir.example/internal/usererr"
	"choir.example/node/internal/erasure"
	"choir.example/node/internal/moving"
	"choir.example/node/internal/transport"
	"choir.example/privacy/audit"
)

// ErrMoveNotRecorded means that a moved node's rows are destroyed, but no coordinator has confirmed
// that the audit log says so.
var ErrMoveNotRecorded = errors.New("officers may still see this move as unfinished")

// FinishMoveAndReport destroys the rows, models and keys of a node that has moved. code is the
// Move.Code that its successor shows after ImportMove. It then sends the coordinators a signed
// statement of the destruction. If only that fails, the error wraps ErrMoveNotRecorded. Each call
// sends it again.
func FinishMoveAndReport(ctx context.Context, cfg Config, deps Deps, code string) error {
	unsigned := errors.New("its key was already destroyed")
	left, err := destroyMoved(ctx, cfg.Dir, code, func(left *Left) {
		left.Destruction, unsigned = signMoved(ctx, cfg, deps)
	})
	if err != nil {
		return err
	}
	if left.Destruction == nil {
		return fmt.Errorf("%w, because the node cannot sign: %w; ask an officer to run choir privacy "+
			"close %s", ErrMoveNotRecorded, unsigned, left.Node)
	}
	return ReportDestruction(ctx, left, deps)
}

// ReportDestruction tells the coordinators that a node with a successor has destroyed its rows.
// left is the result of FinishLeaving. For other nodes, it does nothing. Its errors wrap
// ErrMoveNotRecorded.
func ReportDestruction(ctx context.Context, left *Left, deps Deps) error {
	d := left.Destruction
	if d == nil || !left.Finished {
		return nil
	}
	err := transport.ReportDestruction(ctx, d.Record, d.Root, d.Addresses, deps.Dial, deps.Now)
	if err != nil {
		return fmt.Errorf("%w; repeat this command when the coordinators are reachable and up to "+
			"date: %w", ErrMoveNotRecorded, err)
	}
	return nil
}

// destroyMoved destroys a moved node. Unless that has already begun, it first lets `prepare` add to
// the note that outlives the node's keys.
func destroyMoved(ctx context.Context, dir, code string, prepare func(*Left)) (*Left, error) {
	m, err := moving.Read(dir)
	if !m.IsOutgoing() {
		return nil, cmp.Or(err, errNotMoving)
	}
	if !strings.EqualFold(code, m.Code) {
		return nil, usererr.WithHint(
			errors.New("the confirmation code is wrong, so nothing was destroyed"),
			"choir join prints the code on the machine of "+m.To+", once that node has taken over")
	}
	left := &Left{Node: m.From}
	if earlier, _ := HasLeft(dir); earlier != nil { // an unreadable note is replaced
		left.Destruction = earlier.Destruction
	} else {
		unlock, err := erasure.LockDir(ctx, dir)
		if err != nil {
			return nil, err
		}
		unlock()
		prepare(left)
	}
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	if err := left.Write(dir); err != nil {
		return nil, err
	}
	if left, err = erasure.FinishLeaving(ctx, dir); err != nil {
		return nil, err
	}
	return left, moving.Write(dir, *m, moving.Destroyed)
}

func signMoved(ctx context.Context, cfg Config, deps Deps) (*erasure.Destruction, error) {
	n, err := openForMove(cfg, deps)
	if err != nil {
		return nil, err
	}
	defer n.Close()
	n.member.Discover(ctx, n.client.Addresses())
	return n.signDestruction(deps.Trainer.IsSet() && !deps.Trainer.TablesOnly), nil
}

// signDestruction signs while the key still exists. Send the result only after the destruction.
func (n *Node) signDestruction(trainerData bool) *erasure.Destruction {
	r := &audit.RowsDestroyed{Cluster: n.id.Root.Subject.CommonName, Node: n.id.Name,
		TrainerData: trainerData, TimeMS: n.deps.Now().UnixMilli()}
	r.Sign(n.id.Key)
	return &erasure.Destruction{Record: audit.Encode(r), Root: n.id.Trusted().Raw,
		Addresses: n.client.Addresses()}
}
