package rounds

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"choir.example/coordinator/internal/cluster"
	"choir.example/coordinator/internal/intake"
	"choir.example/internal/job/updatecodec"
	"choir.example/internal/state"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
)

// commit sums a batch of updates, stores it on a majority of the coordinators, and proposes it to
// the Raft log. The proposal is rejected if the log already contains an update from one of the
// batch's nodes. commit then removes those nodes' updates and starts again. It retries across
// leader changes until the attempt is over.
//
// Each batch has its own sum until the log has accepted the batch. An unreadable update therefore
// cannot corrupt the sum of earlier batches.
func (k *Collector) commit(ctx context.Context, batch []*intake.Update, ahead presum) error {
	if ahead.sum == nil && !k.isOpen() {
		return k.staleError()
	}
	batch = slices.SortedFunc(slices.Values(batch),
		func(a, b *intake.Update) int { return strings.Compare(a.Node, b.Node) })
	if defersSum(batch[0].Node) {
		return k.withoutDuplicates(batch, func(batch []*intake.Update) error {
			_, err := k.propose(ctx, batch, deferredDigest(batch),
				func(to []string) batchBody { return payloadsBody(batch, to) })
			return err
		})
	}
	sums := &k.rounds.PartialSums
	if ahead.sum == nil {
		ahead.sum = sums.empty(k.key, k.adder)
	}
	kept, id := PartialSum{Sum: ahead.sum, bytes: k.adder.SumBytes()}, spareBatchID
	defer func() {
		// Cache the batch's sum only while the attempt is in progress. After that, nothing would
		// read it.
		if k.isActive() {
			sums.Add(k.key, id, kept)
		}
	}()
	return k.withoutDuplicates(batch, func(batch []*intake.Update) error {
		if err := k.sumBatch(ctx, kept.Sum, ahead.remaining(batch)); err != nil {
			return err
		}
		digest, size := updatecodec.Digest(kept.Sum)
		blob, err := k.propose(ctx, batch, digest,
			func(to []string) batchBody { return newBatchBody(batch, kept.Sum, size, k.keepEach, to) })
		if err != nil {
			kept.Sum.Clear()
			ahead.added = nil
		} else if !k.keepEach {
			id, kept.Digest = blob, digest
		}
		return err
	})
}

// withoutDuplicates calls propose with the batch, and again with the rest of it whenever the log
// already has an update from some of its nodes.
func (k *Collector) withoutDuplicates(
	batch []*intake.Update, propose func([]*intake.Update) error,
) error {
	for len(batch) > 0 {
		if !k.isOpen() {
			return k.staleError()
		}
		err := propose(batch)
		twice, ok := errors.AsType[*state.DuplicateError](err)
		if !ok {
			return err
		}
		batch = slices.DeleteFunc(batch, func(u *intake.Update) bool {
			counted := slices.Contains(twice.Nodes, u.Node)
			if counted {
				k.checkEquivocation(u)
			}
			return counted
		})
	}
	return nil
}

// isActive reports whether the attempt is still in progress, according to this coordinator's copy
// of the replicated state.
func (k *Collector) isActive() bool {
	r := k.key.In(k.rounds.Replica.State())
	return r != nil && !r.Over()
}

func (k *Collector) staleError() error {
	return fmt.Errorf("round %d: %w", k.key.Round, state.ErrStale)
}

// sumBatch adds the updates of a batch to sum, one at a time.
func (k *Collector) sumBatch(
	ctx context.Context, sum updatecodec.Sum, batch []*intake.Update,
) error {
	for _, u := range batch {
		if err := ctx.Err(); err != nil {
			return err
		}
		err := u.ReadPayload(func(r io.Reader, size int64) error {
			_, err := sum.AddFrom(r, size)
			return err
		})
		if err != nil {
			return fmt.Errorf("add the update of node %s: %w", u.Node, err)
		}
	}
	return nil
}

// checkEquivocation records an incident if a node has sent two different updates in one attempt. It
// compares u with the node's update that the Raft log has already accepted.
func (k *Collector) checkEquivocation(u *intake.Update) {
	if r := k.key.In(k.rounds.Replica.State()); r != nil {
		if a, ok := r.Accepted[u.Node]; ok && a.Update != u.Digest {
			k.rounds.incidents.record(k.key, u.Node, audit.ReasonEquivocation, a.Update[:], u.Digest[:])
		}
	}
}

// propose stores and proposes one batch, retrying until the outcome is known. It returns the
// batch's blob ID.
func (k *Collector) propose(
	ctx context.Context, batch []*intake.Update, digest state.Digest,
	encode func(recipients []string) batchBody,
) (id state.Digest, err error) {
	s := k.rounds.Replica.State()
	r := k.key.In(s)
	if r == nil || r.Over() {
		return id, k.staleError()
	}
	body := encode(recipients(s, r))
	cmd := &choirv1.AcceptBatch{Key: k.key.Key(), Coordinator: k.rounds.Name, Sum: digest[:]}
	for _, u := range batch {
		cmd.Weight += u.Weight
		cmd.Accepted = append(cmd.Accepted,
			&choirv1.Accepted{Node: u.Node, Update: u.Digest[:], Weight: u.Weight})
	}
	var unreadable error
	err = k.rounds.Retry(ctx, func() (err error) {
		id, cmd.Holders, err = k.store(ctx, body, id)
		// The temporary file that holds an upload cannot be read. Retrying would not help, so end
		// the retry loop and return the error afterwards.
		if _, ok := errors.AsType[*intake.SpoolError](err); ok {
			unreadable = err
			return nil
		}
		if err != nil {
			return err
		}
		cmd.Batch = id[:]
		return k.accept(ctx, cmd)
	})
	return id, errors.Join(err, unreadable)
}

// store stores a batch on a majority of the coordinators and returns its blob ID.
//
// A batch must keep its ID across retries, so that it is counted only once. Encrypting it again
// would change the ID. A retry therefore passes the previous ID in `earlier`, and store resends
// that blob if it is still on disk.
func (k *Collector) store(
	ctx context.Context, body batchBody, earlier state.Digest,
) (state.Digest, []string, error) {
	blobs := k.rounds.blobs
	if !earlier.IsZero() && blobs.Has(earlier) {
		body.write = func(w io.Writer) error {
			r, err := blobs.Open(ctx, earlier)
			if err != nil {
				return err
			}
			defer r.Close()
			_, err = io.Copy(w, r)
			return err
		}
	}
	id, holders, err := blobs.PutQuorumFrom(ctx, int(body.maxSize), body.write)
	return cmp.Or(state.Digest(id), earlier), holders, err
}

// accept proposes the Raft command that adds a stored batch of updates to the round. It does not
// retry.
func (k *Collector) accept(ctx context.Context, cmd *choirv1.AcceptBatch) error {
	err := k.rounds.Propose(ctx,
		&choirv1.Command{Body: &choirv1.Command_AcceptBatch{AcceptBatch: cmd}})
	switch {
	case err == nil || cluster.IsRefusal(err):
		return err
	// The batch was committed despite the error. Only the leader's reply was lost.
	case k.isCommitted(state.Digest(cmd.Batch)):
		return nil
	case !k.isOpen():
		return k.staleError()
	}
	return err
}

// isCommitted reports whether the batch with the given ID has been committed, according to this
// coordinator's copy of the replicated state.
func (k *Collector) isCommitted(id [32]byte) bool {
	r := k.key.In(k.rounds.Replica.State())
	return r != nil && slices.ContainsFunc(r.Batches, func(b state.Batch) bool { return b.ID == id })
}

// recipients returns the epoch public keys to which a round's batches are encrypted, sorted by
// coordinator name.
func recipients(s *state.State, r *state.Round) []string {
	var out []string
	for _, k := range s.RoundKeys(r) {
		out = append(out, k.Recipient)
	}
	return out
}
