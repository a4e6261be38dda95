package rounds

import (
	"context"
	"sync"

	"choir.example/coordinator/internal/attempt"
	"choir.example/internal/job/updatecodec"
	"choir.example/internal/state"
)

// PartialSums caches the sum of each batch of updates that this coordinator has committed. When the
// leader adds up a round, it can then take its own batches from the cache instead of the blob
// store. The cache does not include other coordinators' batches, and is lost in a restart.
type PartialSums struct {
	mu    sync.Mutex // guards the fields below
	limit int        // maximum total size of an attempt's sums, in bytes
	byJob map[string]*attemptPartials
}

// attemptPartials holds the cached batch sums of a job's latest attempt. Their total size is
// limited by PartialSums.limit.
type attemptPartials struct {
	key     attempt.ID
	bytes   int
	batches map[state.Digest]PartialSum
}

// PartialSum is the sum of one batch of updates, with the digest of that sum as it was proposed to
// the Raft log.
type PartialSum struct {
	Sum    updatecodec.Sum
	Digest state.Digest
	bytes  int // memory used by Sum
}

// spareBatchID is the cache key for a sum that belongs to no committed batch. Such a sum is cached
// only so that the next batch can reuse its memory.
var spareBatchID state.Digest

// maxPartialSumBytes limits the memory for an attempt's cached batch sums. It is enough for eight
// sums of a model with a million parameters, at eight bytes per parameter. The first sum is cached
// even if it exceeds the limit. Batches whose sums are not cached are read from the blob store.
const maxPartialSumBytes = 64 << 20

// capacity returns how many sums of a round may be in memory at once.
func (p *PartialSums) capacity(adder updatecodec.Adder) int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return max(1, p.limit/max(1, adder.SumBytes()))
}

// Add caches the sum of a committed batch if it fits in the limit. p takes ownership of the sum.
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

// empty returns an empty sum for the next batch of updates. If allocating one would exceed the
// memory limit, it evicts a cached sum and reuses that sum's memory. The leader then has to read
// the evicted sum's batch from the blob store.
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

// Take removes and returns the cached sums of an attempt, keyed by batch ID.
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

// takeLocalSums removes an attempt's batch sums from the cache and returns them. The attempt must
// no longer accept updates. With a large model, the cache may have room for only one sum. In that
// case, takeLocalSums first waits until the attempt's Collector has finished using that sum.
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
