package examples

import (
	"fmt"
	"sync"

	"choir.example/fedavg"
	"choir.example/internal/data/schemas"
	"choir.example/node/internal/embedding"
	"choir.example/node/store"
)

// Pool shares a budget among a node's tables, jobs and models. It keeps the examples of each
// table's last round while there is room, and drops them when rows are erased or expire. It is safe
// for concurrent use, with one Round at a time.
type Pool struct {
	// Backlog encodes the texts that readers find without vectors. It may be nil.
	Backlog *embedding.Worker

	budget Budget

	sem   chan struct{} // holds one element while a claim waits; the others queue for it
	freed chan struct{} // signals that a claim has ended; buffers one

	mu     sync.Mutex // guards the fields below, and the bytes of kept examples
	caches map[*store.Store]*tableCache
	served map[string]int64 // bytes, by model
	claims []*claim
}

// tableCache are the examples of a table, for one schema with statistics.
type tableCache struct {
	key      string
	revision uint64
	changes  bool // whether the table changed since the last training with this key
	sets     map[store.Part]*exampleSet
	cache    fedavg.Cache // of the training examples
	streamed bool         // whether the cache is a source's, which outlasts changes of the rows
	tallied  bool         // whether bytes include that cache

	order *timeOrder // outlasts changes of the key and the rows

	bytes int64
	stop  func() bool // ends the wait for an erasure
}

// NewPool returns a pool without examples.
func NewPool(b Budget) *Pool {
	return &Pool{budget: b, caches: map[*store.Store]*tableCache{}, served: map[string]int64{},
		sem: make(chan struct{}, 1), freed: make(chan struct{}, 1)}
}

// Budget returns the pool's budget.
func (p *Pool) Budget() Budget { return p.budget }

// Bytes returns the size of the examples that the pool keeps.
func (p *Pool) Bytes() (bytes int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, k := range p.caches {
		bytes += k.bytes
	}
	return bytes
}

// Round returns a reader of the table's present rows, in terms of a job's schema.
func (p *Pool) Round(table *store.Store, schema *schemas.Schema) (*Reader, error) {
	r, err := p.reader(table, schema, p.forRows()/4*3)
	if err != nil {
		return nil, err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if k := p.caches[table]; k != nil && k.stop() {
		r.cache, r.order = k, k.order
		r.order.follow(r.snapshot)
	}
	k := r.cache
	k.order = r.order
	p.caches[table] = k
	k.stop = r.snapshot.AfterErase(func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		if p.caches[table] == k {
			delete(p.caches, table)
		}
	})
	r.shared = true
	return r, nil
}

// Background is Round for the node's own comparisons. The reader has a smaller share of the budget,
// and the pool keeps nothing of it.
func (p *Pool) Background(table *store.Store, schema *schemas.Schema) (*Reader, error) {
	return p.reader(table, schema, p.forRows()/4)
}

// reserve records that a round is about to hold so many bytes, of which some stay. It drops the
// examples of other tables if all would be too much.
func (r *Reader) reserve(stay, passing int64) {
	p := r.pool
	p.mu.Lock()
	defer p.mu.Unlock()
	r.cache.bytes += stay
	all := passing
	for _, k := range p.caches {
		all += k.bytes
	}
	for table, k := range p.caches {
		if r.shared && all > r.maxBytes && k != r.cache {
			all -= k.bytes
			k.stop()
			delete(p.caches, table)
		}
	}
}

// cacheFor returns what is kept for the reader's rows with these statistics.
func (r *Reader) cacheFor(stats *schemas.Statistics) *tableCache {
	key := string(r.digest[:]) + string(stats.Encode()) +
		fmt.Sprint(r.limits, r.minRows, r.train, r.eval, r.arrived, r.second.digest, r.excludeTrained,
			r.coarse)
	k, revision := r.cache, r.snapshot.Revision()
	if key == k.key && revision == k.revision {
		return k
	}
	changes, cache, streamed := key == k.key, k.cache, k.streamed
	r.release()
	k.key, k.revision, k.changes = key, revision, changes
	if changes && streamed {
		k.cache, k.streamed = cache, true
	}
	return k
}

// release drops what is kept of the reader's table.
func (r *Reader) release() {
	k := r.cache
	k.key, k.sets, k.cache = "", map[store.Part]*exampleSet{}, fedavg.Cache{}
	k.streamed, k.tallied = false, false
	r.pool.mu.Lock()
	defer r.pool.mu.Unlock()
	k.bytes = 0
}
