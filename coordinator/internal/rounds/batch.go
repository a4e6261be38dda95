package rounds

import (
	"context"
	"fmt"
	"sync"

	"choir.example/coordinator/state"
	"choir.example/fedavg"
	"choir.example/internal/job/encoding"
	"choir.example/internal/leaf/canon"
	"choir.example/privacy/seal"
)

// A batch is stored on a quorum before a log entry names it. It holds either the sealed envelopes
// as received or their exact sum, whichever is smaller. The sum is sealed to the voters' epoch
// keys, so only a voter can open it, and only until its key is destroyed.
//
// Every voter must be able to open the envelopes. A node that does not know a new coordinator yet
// seals its update only to the others; such a batch is stored as a sum. If the algorithm needs each
// update, the batch holds the envelopes, or the payloads sealed again. The sum of masked updates
// is always smaller than their envelopes.
const (
	batchEnvelopes = 1
	batchPartial   = 2
	batchPayloads  = 3
)

// PartialSums holds the sums of the batches that this coordinator committed, so that a leader need
// not read its own batches back. After a restart, and for batches of other coordinators, the leader
// reads the blob instead.
type PartialSums struct {
	mu    sync.Mutex // guards byJob
	byJob map[string]*attemptPartials
}

// attemptPartials are the batches of a job's latest attempt, up to partialBytes.
type attemptPartials struct {
	key     Attempt
	bytes   int
	batches map[state.Digest]PartialSum
}

// PartialSum is the sum of one batch and the digest under which it was proposed.
type PartialSum struct {
	Sum    encoding.Sum
	Digest state.Digest
}

// partialBytes bounds the sums of an attempt in memory. It fits eight batches of a model with a
// million parameters, at eight bytes each. Further batches are read back from their blobs.
const partialBytes = 64 << 20

// Add keeps the sum of a committed batch if there is room. p then owns the sum.
func (p *PartialSums) Add(key Attempt, batch state.Digest, one PartialSum) {
	p.mu.Lock()
	defer p.mu.Unlock()
	known := p.byJob[key.Job]
	if known == nil || known.key != key {
		known = &attemptPartials{key: key, batches: map[state.Digest]PartialSum{}}
		p.byJob[key.Job] = known
	}
	size := one.Sum.Size()
	if _, twice := known.batches[batch]; twice || known.bytes+size > partialBytes {
		return
	}
	known.bytes += size
	known.batches[batch] = one
}

// Take removes and returns the sums of an attempt, by batch.
func (p *PartialSums) Take(key Attempt) map[state.Digest]PartialSum {
	p.mu.Lock()
	defer p.mu.Unlock()
	known := p.byJob[key.Job]
	if known == nil || known.key != key {
		return nil
	}
	delete(p.byJob, key.Job)
	return known.batches
}

// encodeBatch writes the smaller form that all recipients can open. sum is the encoded partial sum,
// and recipients are the voters' epoch recipients.
func encodeBatch(updates []*VerifiedUpdate, sum []byte, recipients []string) ([]byte, error) {
	if size, open := envelopesSize(updates, recipients); open && size <= len(sum) {
		return encodeEnvelopes(updates, size), nil
	}
	return encodeSealed(batchPartial, sum, recipients)
}

// encodeEach writes a batch for an algorithm that needs each update.
func encodeEach(updates []*VerifiedUpdate, recipients []string) ([]byte, error) {
	if size, open := envelopesSize(updates, recipients); open {
		return encodeEnvelopes(updates, size), nil
	}
	var w canon.Writer
	w.Uint(uint64(len(updates)))
	for _, u := range updates {
		w.Bytes(u.Payload.Encode())
	}
	return encodeSealed(batchPayloads, w.Buf, recipients)
}

// envelopesSize returns the approximate size of all envelopes, and whether every recipient can open
// them.
func envelopesSize(updates []*VerifiedUpdate, recipients []string) (size int, open bool) {
	for _, u := range updates {
		if !u.SealedTo(recipients) {
			return 0, false
		}
		size += len(u.envelope) + 4
	}
	return size, true
}

// encodeEnvelopes writes the envelopes as received. size is their approximate total size.
func encodeEnvelopes(updates []*VerifiedUpdate, size int) []byte {
	w := canon.Writer{Buf: make([]byte, 0, size+8)}
	w.Uint(batchEnvelopes)
	w.Uint(uint64(len(updates)))
	for _, u := range updates {
		w.Bytes(u.envelope)
	}
	return w.Buf
}

// encodeSealed writes a batch whose body is sealed to the recipients.
func encodeSealed(form uint64, body []byte, recipients []string) ([]byte, error) {
	sealed, err := seal.SealTo(body, recipients)
	if err != nil {
		return nil, fmt.Errorf("seal batch: %w", err)
	}
	w := canon.Writer{Buf: make([]byte, 0, len(sealed)+16)}
	w.Uint(form)
	w.Bytes(sealed)
	return w.Buf, nil
}

// addBatches adds up committed batches of one group. It modifies the sums in own.
func (rs *Rounds) addBatches(
	ctx context.Context, s *state.State, r *state.Round, adder encoding.Adder, batches []state.Batch,
	own map[state.Digest]PartialSum, each func(*fedavg.Payload),
) (sum encoding.Sum, err error) {
	for _, b := range batches {
		part, err := rs.batchSum(ctx, s, r, adder, b, own, each)
		if err != nil {
			return nil, err
		}
		if sum == nil { // reuse the first sum's memory
			sum = part
		} else if err := sum.Merge(part); err != nil {
			return nil, err
		}
	}
	if sum == nil {
		sum = adder.NewSum()
	}
	return sum, nil
}

// batchSum returns the sum of a committed batch. It uses the sum in memory if that is the committed
// one, and otherwise reads the blob.
func (rs *Rounds) batchSum(
	ctx context.Context, s *state.State, r *state.Round, adder encoding.Adder, b state.Batch,
	own map[state.Digest]PartialSum, each func(*fedavg.Payload),
) (encoding.Sum, error) {
	if p, ok := own[b.ID]; ok && p.Digest == b.Sum && p.Sum.Weight() == b.Weight &&
		p.Sum.Count() == int64(len(b.Nodes)) {
		return p.Sum, nil
	}
	body, err := rs.blobs.Get(ctx, b.ID)
	if err != nil {
		return nil, fmt.Errorf("batch %v is lost: %w", b.ID, err)
	}
	return rs.openBatch(s, r, adder, b, body, each)
}

// openBatch returns the sum in a batch after checking it against the log. If each is not nil, it is
// called with every update, and a batch that holds only a sum is refused.
func (rs *Rounds) openBatch(
	s *state.State, r *state.Round, adder encoding.Adder, b state.Batch, body []byte,
	each func(*fedavg.Payload),
) (encoding.Sum, error) {
	rd := canon.NewReader(body)
	var sum encoding.Sum
	var err error
	fold := &batchFold{sum: adder.NewSum(), adder: adder, round: r, each: each}
	switch form := rd.Uint(); {
	case form == batchEnvelopes:
		sum, err = fold.sum, rs.foldEnvelopes(s, rd, fold)
	case form == batchPayloads:
		sum, err = fold.sum, rs.foldPayloads(rd.Bytes(), fold)
	case form == batchPartial && each == nil:
		sum, err = rs.openPartial(rd.Bytes(), adder)
	default:
		err = fmt.Errorf("form %d is not known, or not what the algorithm needs", form)
	}
	if err == nil {
		err = rd.Close()
	}
	if err != nil {
		return nil, fmt.Errorf("open batch %v: %w", b.ID, err)
	}
	if fedavg.DigestOf(sum.Encode()) != b.Sum || sum.Weight() != b.Weight ||
		sum.Count() != int64(len(b.Nodes)) {
		return nil, fmt.Errorf("open batch %v: it does not hold the sum that was committed", b.ID)
	}
	return sum, nil
}

func (rs *Rounds) openPartial(sealed []byte, adder encoding.Adder) (encoding.Sum, error) {
	plain, err := openBy(rs.epochs,
		func(k *seal.EpochKey) ([]byte, error) { return seal.OpenFrom(sealed, k) })
	if err != nil {
		return nil, err
	}
	return adder.DecodeSum(plain)
}

// batchFold adds up the updates of a batch as they are opened.
type batchFold struct {
	sum   encoding.Sum
	adder encoding.Adder
	round *state.Round
	each  func(*fedavg.Payload) // may be nil
}

// add adds an update if it is the one that was accepted from its node.
func (f *batchFold) add(p *encoding.Payload, digest state.Digest) error {
	if a, ok := f.round.Accepted[p.Node]; !ok || a.Update != digest {
		return fmt.Errorf("it holds an update of node %s that was not accepted", p.Node)
	}
	if err := f.adder.Check(p); err != nil {
		return err
	}
	if f.each != nil {
		f.each(&p.Payload)
	}
	return f.sum.Add(p)
}

func (rs *Rounds) foldEnvelopes(s *state.State, rd *canon.Reader, fold *batchFold) error {
	for n := rd.Len(1); n > 0 && rd.Err() == nil; n-- {
		u, err := rs.openEnvelope(s, fold.adder, rd.Bytes())
		if err != nil {
			return err
		}
		if err := fold.add(u.Payload, u.Digest); err != nil {
			return err
		}
	}
	return nil
}

// foldPayloads adds up payloads that a coordinator verified and sealed again. Their accepted
// digests cover what the nodes signed.
func (rs *Rounds) foldPayloads(sealed []byte, fold *batchFold) error {
	plain, err := openBy(rs.epochs,
		func(k *seal.EpochKey) ([]byte, error) { return seal.OpenFrom(sealed, k) })
	if err != nil {
		return err
	}
	rd := canon.NewReader(plain)
	for n := rd.Len(1); n > 0 && rd.Err() == nil; n-- {
		body := rd.Bytes()
		if rd.Err() != nil {
			break
		}
		p, err := fold.adder.Decode(body)
		if err == nil {
			err = fold.add(p, seal.UpdateDigest(body))
		}
		if err != nil {
			return err
		}
	}
	return rd.Close()
}
