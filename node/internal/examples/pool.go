package examples

import (
	"fmt"
	"sync"

	"choir.example/fedavg"
	"choir.example/internal/data/schemas"
	"choir.example/internal/job/family"
	"choir.example/internal/memo"
	"choir.example/node/internal/embedding"
	"choir.example/node/internal/historycache"
	"choir.example/node/store"
)

// Pool shares a memory budget among a node's tables, jobs and models. It caches the examples of
// each table's last round while memory allows, and drops them when rows are erased or expire. It is
// safe for concurrent use, but only one reader from Round may be active at a time.
type Pool struct {
	// Backlog is the worker that encodes the texts that have no cached vector yet. It may be nil.
	Backlog *embedding.Worker
	// Histories holds the indexes for history features. The prediction server shares them.
	Histories *historycache.Cache
	// CatalogueBytes returns the memory of the node's catalogues. By default it returns 0.
	CatalogueBytes func() int64

	budget         Budget
	lastConversion memo.Last[[2]*schemas.Schema, conversion]

	// sem serialises calls to Claim. The first caller holds it while waiting for memory, and later
	// callers queue behind it.
	sem   chan struct{}
	freed chan struct{} // freed signals that a memory reservation has ended. It has capacity 1.

	mu     sync.Mutex // guards the fields below and tableCache.bytes
	caches map[*store.Store]*tableCache
	// served holds the memory, in bytes, that is reserved for each served model.
	served map[string]int64
	claims []*claim
}

// tableCache holds a table's cached examples for one schema and one set of statistics.
type tableCache struct {
	key      string
	revision uint64
	// `changes` is true if the table's rows have changed since the last time that they were used
	// for training. It is false if the schema, the statistics or the row selection have changed
	// too.
	changes bool
	sets    map[store.Part]*exampleSet
	cache   fedavg.Cache // data that training derives from the examples
	// `streamed` is true if the `cache` field was built from streamed or packed examples. Such a
	// cache is kept when the table's rows change.
	streamed bool
	// Some models, such as trees, keep training state for each example. `tallied` is true once the
	// size of that state has been added to the `bytes` field.
	tallied bool

	// predictions caches a growing model's outputs for the validation rows.
	predictions     family.Cache
	predictionBytes int64 // its share of the `bytes` field

	// order is the table's index by time. It is kept when the cached examples are dropped.
	order *timeOrder

	bytes int64
	stop  func() bool // stop unregisters the callback that drops this cache when rows are erased.
}

// NewPool returns an empty pool.
func NewPool(b Budget) *Pool {
	return &Pool{budget: b, caches: map[*store.Store]*tableCache{}, served: map[string]int64{},
		sem: make(chan struct{}, 1), freed: make(chan struct{}, 1),
		Histories:      &historycache.Cache{MaxBytes: b.forHistories()},
		CatalogueBytes: func() int64 { return 0 }}
}

// Budget returns the pool's budget.
func (p *Pool) Budget() Budget { return p.budget }

// HistoryRows is Budget.HistoryRows for the node's current catalogues.
func (p *Pool) HistoryRows() int { return p.budget.HistoryRows(p.CatalogueBytes()) }

// Bytes returns the total size of the cached examples.
func (p *Pool) Bytes() (bytes int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, k := range p.caches {
		bytes += k.bytes
	}
	return bytes
}

// Round returns a reader for a round. It reads the table's current rows, converted to the job's
// schema.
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

// Background is like Round, but returns a reader for work outside rounds, such as comparing models
// on the node's own rows. The reader gets a smaller share of the budget, and the pool does not
// cache its examples.
func (p *Pool) Background(table *store.Store, schema *schemas.Schema) (*Reader, error) {
	return p.reader(table, schema, p.forRows()/4)
}

// reserve records that a round is about to allocate memory. `stay` is the number of bytes that will
// remain cached, and `passing` is the number of bytes that are needed only temporarily. If the
// pool's memory use would then exceed the reader's limit, reserve evicts the cached examples of
// other tables.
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

// cacheFor returns the cache for the reader's rows and the given statistics, clearing it first if
// it is stale.
func (r *Reader) cacheFor(stats *schemas.Statistics) *tableCache {
	key := string(r.digest[:]) + string(stats.Encode()) +
		fmt.Sprint(r.limits, r.minRows, r.train, r.eval, r.arrived, r.second.digest, r.excludeTrained,
			r.coarse, r.seen, r.backtest)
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

// release drops the cached examples of the reader's table.
func (r *Reader) release() {
	k := r.cache
	k.key, k.sets, k.cache = "", map[store.Part]*exampleSet{}, fedavg.Cache{}
	k.streamed, k.tallied = false, false
	k.predictions, k.predictionBytes = family.Cache{}, 0
	r.pool.mu.Lock()
	defer r.pool.mu.Unlock()
	k.bytes = 0
}
