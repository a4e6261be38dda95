package coordinator

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"choir.example/coordinator/internal/cluster"
	"choir.example/internal/platform/pause"
	"choir.example/internal/state"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
)

const (
	// confirmationBatchDelay is how long to collect nodes' confirmations before committing them
	// together.
	confirmationBatchDelay = time.Second
	// maxConfirmationBatch is the maximum number of confirmations in one Raft command. Each takes
	// up to 220 bytes, so 280 of them fit within the command size limit.
	maxConfirmationBatch = 280
)

// confirmationQueue buffers nodes' confirmations of erasure and recall orders until they are
// committed to the audit log. The queue is kept in memory only. Losing it is harmless, because a
// node resends each confirmation until the confirmation has been committed.
type confirmationQueue struct {
	proposer *cluster.Proposer
	// `added` signals to run() that confirmations have been queued. It has a capacity of 1.
	added chan struct{}

	mu sync.Mutex // guards waiting
	// waiting holds the uncommitted confirmations, keyed by node name and then by order number.
	waiting map[string]map[uint64]audit.Confirmation
}

// add queues the confirmations that a node has sent. It skips any that are not authentic or are
// already in the log.
func (q *confirmationQueue) add(s *state.State, node string, encoded [][]byte) error {
	var batch []audit.Confirmation
	for _, b := range encoded[:min(len(encoded), maxUnanswered)] {
		c, err := audit.DecodeConfirmation(b)
		if err != nil || c.Node != node {
			return fmt.Errorf("node %s sent a confirmation that is malformed or names another node", node)
		}
		batch = append(batch, c)
	}
	// Keep only confirmations that are valid and new. A node that has restarted may resend
	// confirmations that are already committed.
	fresh, _ := s.SiftConfirmations(batch)
	q.put(fresh)
	return nil
}

func (q *confirmationQueue) put(batch []audit.Confirmation) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, c := range batch {
		if q.waiting == nil {
			q.waiting = map[string]map[uint64]audit.Confirmation{}
		}
		if q.waiting[c.Node] == nil {
			q.waiting[c.Node] = map[uint64]audit.Confirmation{}
		}
		if c.TimeMS > q.waiting[c.Node][c.Order].TimeMS {
			q.waiting[c.Node][c.Order] = c
		}
		select {
		case q.added <- struct{}{}:
		default:
		}
	}
}

func (q *confirmationQueue) take() (all []audit.Confirmation) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, byOrder := range q.waiting {
		for _, c := range byOrder {
			all = append(all, c)
		}
	}
	q.waiting = nil
	return all
}

// run commits the queued confirmations to the log in batches.
func (q *confirmationQueue) run(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
		case <-q.added:
		}
		if pause.For(ctx, confirmationBatchDelay) != nil {
			return
		}
		for batch := range slices.Chunk(q.take(), maxConfirmationBatch) {
			cmd := &choirv1.Command{Body: &choirv1.Command_ConfirmOrders{
				ConfirmOrders: &choirv1.ConfirmOrders{TimeMs: q.proposer.Now().UnixMilli(),
					Record: audit.Encode(&audit.OrdersConfirmed{Confirmations: batch})}}}
			// If the commit fails, queue the confirmations again, unless the cluster rejected the
			// command. A rejection means that the audit log already has all of them.
			if err := q.proposer.Commit(ctx, cmd, nil); err != nil && !cluster.IsRefusal(err) {
				q.put(batch)
			}
		}
	}
}
