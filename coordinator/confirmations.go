package coordinator

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"choir.example/coordinator/internal/cluster"
	"choir.example/coordinator/state"
	"choir.example/internal/platform/pause"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
)

const (
	confirmationBatchDelay = time.Second // how long a batch waits for more confirmations
	maxConfirmationBatch   = 280         // 280 confirmations of up to 220 bytes fit in one command
)

// confirmationQueue buffers nodes' confirmations of erasure and recall orders until they are
// committed to the log. The queue is not persisted: a node resends a confirmation for as long as
// poll responses show that the log lacks it.
type confirmationQueue struct {
	proposer *cluster.Proposer
	added    chan struct{} // capacity 1; signals new confirmations

	mu      sync.Mutex                               // guards waiting
	waiting map[string]map[uint64]audit.Confirmation // keyed by node name and order number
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
	fresh, _ := s.SiftConfirmations(batch) // a restarted node may send duplicates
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
			// Queue the batch again after an error, unless the command was rejected. A rejection
			// means that the log already contains all of these confirmations.
			if err := q.proposer.Commit(ctx, cmd, nil); err != nil && !cluster.IsRefusal(err) {
				q.put(batch)
			}
		}
	}
}
