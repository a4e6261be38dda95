package rounds

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"choir.example/coordinator/internal/intake"
	"choir.example/fedavg"
	"choir.example/internal/encoding/canon"
	"choir.example/internal/job/updatecodec"
	"choir.example/internal/state"
	"choir.example/privacy/seal"
)

// addBatches sums the committed batches of an unmasked round, or of one group of a masked round.
// The argument `own` holds the batch sums that this coordinator has cached in memory. One of these
// cached sums is overwritten with the result. Batches that are not cached are read from their blobs
// and checked against the Raft log.
//
// If the callback `each` is not nil, it receives the payload of every update. This requires every
// batch to store its individual updates, so a batch that stores only a sum causes an error.
func (rs *Rounds) addBatches(
	ctx context.Context, s *state.State, r *state.Round, adder updatecodec.Adder,
	batches []state.Batch,
	own map[state.Digest]PartialSum, each func(payload []byte) error,
) (updatecodec.Sum, error) {
	m := &merger{rounds: rs, state: s, round: r, adder: adder, onPayload: each}
	var stored []state.Batch
	for _, b := range batches {
		switch p, ok := own[b.ID]; {
		case !ok || p.Digest != b.Sum || p.Sum.Weight() != b.Weight ||
			p.Sum.Count() != int64(len(b.Nodes)):
			stored = append(stored, b)
		case m.sum == nil:
			m.sum = p.Sum
		default:
			if err := m.sum.Merge(p.Sum); err != nil {
				return nil, err
			}
		}
	}
	for _, p := range own {
		if m.sum == nil {
			m.sum = p.Sum
			m.sum.Clear()
		}
	}
	if m.sum == nil {
		m.sum = adder.NewSum()
	}
	for _, b := range stored {
		if err := m.addStored(ctx, b); err != nil {
			return nil, err
		}
	}
	return m.sum, nil
}

// merger adds stored batches to a sum. The sum must be discarded after an error.
type merger struct {
	rounds *Rounds
	state  *state.State
	round  *state.Round
	adder  updatecodec.Adder
	// onPayload is called with the payload of each update. It may be nil.
	onPayload func(payload []byte) error
	sum       updatecodec.Sum
	// scratch holds the sum of a single batch while that sum is checked. It is allocated on first
	// use.
	scratch updatecodec.Sum
}

var errSumMismatch = errors.New("the batch does not match the committed sum")

// addStored reads a batch of updates from the blob store and adds it to m.sum.
func (m *merger) addStored(ctx context.Context, b state.Batch) error {
	blob, err := m.rounds.blobs.Open(ctx, b.ID)
	if err != nil {
		return fmt.Errorf("cannot load batch %v: %w", b.ID, err)
	}
	defer blob.Close()
	if err := m.add(canon.NewStream(blob, blob.Size(), 0), b); err != nil {
		return fmt.Errorf("open batch %v: %w", b.ID, err)
	}
	return nil
}

// add adds a stored batch in any of the batch formats.
func (m *merger) add(r *canon.Reader, b state.Batch) (err error) {
	weight, count := m.sum.Weight()+b.Weight, m.sum.Count()+int64(len(b.Nodes))
	switch form := r.Uint(); {
	case r.Err() != nil:
	case form == batchEnvelopes:
		err = m.addUpdates(r, b, m.readEnvelope)
	case form == batchPayloads:
		err = m.readSealed(r, func(plain io.Reader, size int64) error {
			return m.addUpdates(canon.NewStream(plain, size, 0), b, readBarePayload)
		})
	case form == batchPartial && m.onPayload == nil:
		err = m.readSealed(r, func(plain io.Reader, size int64) error {
			return m.addSum(plain, size, b)
		})
	default:
		err = fmt.Errorf("cannot use batch format %d: either the format is unknown, or the batch holds "+
			"only a sum and the algorithm needs individual updates", form)
	}
	if err == nil {
		err = r.Close()
	}
	if err == nil && (m.sum.Weight() != weight || m.sum.Count() != count) {
		err = errSumMismatch
	}
	return err
}

// readSealed decrypts the next length-prefixed byte string in r and passes the plaintext to f.
func (m *merger) readSealed(r *canon.Reader, f func(plain io.Reader, size int64) error) error {
	plain, err := seal.OpenPieces(r, int64(r.Len(1)), m.rounds.epochs.All()...)
	if err != nil {
		return err
	}
	err = f(plain, plain.Size)
	return cmp.Or(plain.Close(), err)
}

// addSum adds a batch that is stored as an encoded sum.
func (m *merger) addSum(r io.Reader, size int64, b state.Batch) error {
	h := fedavg.SumHash()
	if err := m.sum.MergeFrom(io.TeeReader(r, h), size); err != nil {
		return err
	}
	if state.Digest(h.Sum(nil)) != b.Sum {
		return errSumMismatch
	}
	return nil
}

// updateReader reads one update from the next `size` bytes of r, and passes the update's payload to
// the callback `read`. It returns the name of the sending node and the update's digest.
type updateReader func(
	r io.Reader, size int64, read intake.PayloadReader,
) (string, state.Digest, error)

func (m *merger) readEnvelope(
	r io.Reader, size int64, read intake.PayloadReader,
) (node string, digest state.Digest, err error) {
	return intake.ReadEnvelope(m.state, m.rounds.epochs.All(), r, size, read)
}

// readBarePayload reads an update that was stored without its envelope and signatures. The
// coordinator that received the update has already verified them. The caller compares the returned
// digest with the one in the Raft log, which proves that the payload is what the node signed.
func readBarePayload(
	r io.Reader, size int64, read intake.PayloadReader,
) (node string, digest state.Digest, err error) {
	h := seal.UpdateHash()
	p, err := read(io.TeeReader(r, h), size)
	if err != nil {
		return "", digest, err
	}
	return p.Node, state.Digest(h.Sum(nil)), nil
}

// addUpdates reads a batch that is stored as individual updates, and adds those updates to m.sum.
// It checks that they are exactly the updates that the Raft log lists for the batch. If memory
// allows, it also sums the batch separately and checks that sum against the digest in the Raft log.
func (m *merger) addUpdates(r *canon.Reader, b state.Batch, next updateReader) error {
	into, missing, summed := m.sum, slices.Clone(b.Nodes), !defersSum(b.Nodes[0])
	if summed {
		into = m.sumFor()
	}
	for n := r.Len(1); n > 0; n-- {
		size := int64(r.Len(1))
		if r.Err() != nil {
			break
		}
		node, digest, err := next(r, size, m.addingReader(into))
		if err != nil {
			return err
		}
		i := slices.Index(missing, node)
		if i < 0 || m.round.Accepted[node].Update != digest {
			return fmt.Errorf("the batch contains an update from node %s that was not accepted", node)
		}
		missing = slices.Delete(missing, i, i+1)
	}
	if err := r.Close(); err != nil || len(missing) > 0 {
		return cmp.Or(err, errSumMismatch)
	}
	if summed && into.Count() == int64(len(b.Nodes)) {
		if digest, _ := updatecodec.Digest(into); digest != b.Sum {
			return errSumMismatch
		}
	}
	if into == m.scratch {
		return m.sum.Merge(into)
	}
	return nil
}

// sumFor returns the sum to which the next batch's updates should be added. This is normally an
// empty temporary sum, so that the batch can be checked separately. It returns the running total
// (m.sum) instead if that total is still empty, or if a second sum would not fit in memory.
func (m *merger) sumFor() updatecodec.Sum {
	switch {
	case m.sum.Count() == 0 || m.rounds.PartialSums.capacity(m.adder) == 1:
		return m.sum
	case m.scratch == nil:
		m.scratch = m.adder.NewSum()
	default:
		m.scratch.Clear()
	}
	return m.scratch
}

// addingReader returns a reader that adds each payload to sum and passes it to m.onPayload, if that
// is set.
func (m *merger) addingReader(sum updatecodec.Sum) intake.PayloadReader {
	if m.onPayload == nil {
		return sum.AddFrom
	}
	return func(r io.Reader, size int64) (*fedavg.Payload, error) {
		payload := make([]byte, size)
		if _, err := io.ReadFull(r, payload); err != nil {
			return nil, err
		}
		p, err := sum.AddFrom(bytes.NewBuffer(payload), size)
		if err != nil {
			return p, err
		}
		return p, m.onPayload(payload)
	}
}
