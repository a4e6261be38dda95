package rounds

import (
	"context"
	"sync"

	"choir.example/coordinator/internal/attempt"
	"choir.example/coordinator/state"
	"choir.example/internal/job/updatecodec"
)

// PartialSums holds the sums of the batches that this coordinator committed, so that a leader need
// not read its own batches back. After a restart, and for batches of other coordinators, the leader
// reads the blob instead.
type PartialSums struct {
	mu    sync.Mutex // guards the fields below
	limit int        // bytes of an attempt's sums
	byJob map[string]*attemptPartials
}

// attemptPartials are the batches of a job's latest attempt, within the limit.
type attemptPartials struct {
	key     attempt.ID
	bytes   int
	batches map[state.Digest]PartialSum
}

// PartialSum is the sum of one batch and the digest under which it was proposed.
type PartialSum struct {
	Sum    updatecodec.Sum
	Digest state.Digest
	bytes  int // of memory
}

// spareBatchID is the batch id of a sum that is kept only to reuse its memory.
var spareBatchID state.Digest

// maxPartialSumBytes bounds the sums of an attempt in memory, unless one alone is larger. It fits
// eight batches of a model with a million parameters, at eight bytes each. Further batches are read
// back from their blobs.
const maxPartialSumBytes = 64 << 20

// capacity returns how many sums of a round may be in memory at once.
func (p *PartialSums) capacity(adder updatecodec.Adder) int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return max(1, p.limit/max(1, adder.SumBytes()))
}

// Add keeps the sum of a committed batch if there is room. p then owns the sum.
func (p *PartialSums) Add(key attempt.ID, batch state.Digest, one PartialSum) {
	p.mu.Lock()
	defer p.mu.Unlock()
	known := p.byJob[key.Job]
	if known == nil || known.key != key {
		known = &attemptPartials{key: key, batches: map[state.Digest]PartialSum{}}
		p.byJob[key.Job] = known
	}
	if _, twice := known.batches[batch]; twice ||
		known.bytes > 0 && known.bytes+one.bytes > p.limit {
		return
	}
	known.bytes += one.bytes
	known.batches[batch] = one
}

// empty returns an empty sum for the next batch. If there is no room for one more, it gives up a
// sum that it keeps, whose batch is then read back.
func (p *PartialSums) empty(key attempt.ID, adder updatecodec.Adder) updatecodec.Sum {
	if sum := p.evict(key, adder.SumBytes()); sum != nil {
		sum.Clear()
		return sum
	}
	return adder.NewSum()
}

func (p *PartialSums) evict(key attempt.ID, bytes int) updatecodec.Sum {
	p.mu.Lock()
	defer p.mu.Unlock()
	known := p.byJob[key.Job]
	if known == nil || known.key != key {
		return nil
	}
	_, hasSpare := known.batches[spareBatchID]
	for batch, one := range known.batches {
		if batch == spareBatchID || !hasSpare && known.bytes+bytes > p.limit {
			known.bytes -= one.bytes
			delete(known.batches, batch)
			return one.Sum
		}
	}
	return nil
}

// Take removes and returns the sums of an attempt, by batch.
func (p *PartialSums) Take(key attempt.ID) map[state.Digest]PartialSum {
	p.mu.Lock()
	defer p.mu.Unlock()
	known := p.byJob[key.Job]
	if known == nil || known.key != key {
		return nil
	}
	delete(p.byJob, key.Job)
	return known.batches
}

// takeLocalSums takes the sums of an attempt that is cut. If there is room for only one, it first
// waits until the collector has given that back.
func (rs *Rounds) takeLocalSums(ctx context.Context, key attempt.ID) map[state.Digest]PartialSum {
	rs.mu.Lock()
	k := rs.collectors[key]
	rs.mu.Unlock()
	if k != nil && rs.PartialSums.capacity(k.adder) == 1 {
		select {
		case k.busy <- struct{}{}:
			<-k.busy
		case <-ctx.Done():
		}
	}
	return rs.PartialSums.Take(key)
}
