// Package historycache keeps the history indexes of a node's tables in memory. Rounds, evaluations
// and predictions share them. An index follows its table block by block, is never written to disk,
// and is discarded as soon as rows are erased or expire.
package historycache

import (
	"errors"
	"fmt"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"choir.example/internal/data/history"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/totals"
	"choir.example/node/store"
)

// Cache holds one index for each table and list of entities. It is safe for concurrent use. The zero
// value has no memory limit.
type Cache struct {
	// MaxBytes limits the memory of all indexes together, unless it is 0. An index that exceeds its
	// share drops its oldest rows.
	MaxBytes int64
	versions atomic.Uint64 // counts the times that totals were summed

	mu      sync.Mutex // guards indexes, and follower.updated
	indexes map[key]*follower
}

type key struct {
	table    *store.Store
	entities string
}

// maxIdle is how long an index may go without updates while others get them. It is then discarded,
// because its job has probably ended or changed.
const maxIdle = 48 * time.Hour

// Lookup computes the history features of one job's rows from one table.
type Lookup struct {
	*history.Recipe
	// OfTotals is set if the job has totals. Use it with Lookup.Totals, instead of Recipe and With.
	OfTotals *totals.Recipe

	cache *Cache
	job   *schemas.Schema
	key   key
	own   *schemas.Schema // the table's schema when the lookup was made
	// misfit is set if the job would misread the table's numbers.
	misfit error
}

// Lookup returns nil if the job's schema has no history features. A nil table has no rows.
func (c *Cache) Lookup(table *store.Store, job *schemas.Schema) *Lookup {
	if !schemas.HasHistoryColumns(job) {
		return nil
	}
	// A table with a longer delay has its labels later, and training must not see them sooner.
	own := schemaOf(table)
	if own != nil && schemas.LabelDelay(own) > schemas.LabelDelay(job) {
		job = new(*job)
		job.LabelDelay = own.LabelDelay
	}
	h := job.History
	k := key{table, fmt.Sprintf("%q %q %q %q", h.By, h.Number, h.Step, job.Label)}
	if h.Totals {
		k.entities += fmt.Sprintf(" %q %q %q", h.Horizon, h.Plans, job.Ignore)
	}
	return &Lookup{history.NewRecipe(job), totals.NewRecipe(job), c, job, k, own, checkScale(own, job)}
}

// ErrOtherScale means that a table was replaced by one whose numbers a model would misread.
var ErrOtherScale = errors.New("the table and the model read percentages differently")

func checkScale(table, job *schemas.Schema) error {
	if table == nil {
		return nil
	}
	if name := schemas.OtherScale(table, job); name != "" {
		return fmt.Errorf("%w in column %s; train a new job, or give the table the model's schema",
			ErrOtherScale, name)
	}
	return nil
}

func schemaOf(table *store.Store) *schemas.Schema {
	if table == nil {
		return nil
	}
	return table.Schema()
}

// IsFor reports whether l was made for this table and its current schema.
func (l *Lookup) IsFor(table *store.Store) bool {
	return l != nil && l.key.table == table && l.own == schemaOf(table)
}

// With passes the index of the table's current rows to `use`, which must not keep it.
func (l *Lookup) With(use func(*history.Index)) error {
	if l.key.table == nil {
		use(history.NewIndex(l.job))
		return nil
	}
	if l.misfit != nil {
		return l.misfit
	}
	f := l.cache.follower(l.key)
	f.mu.Lock()
	defer f.mu.Unlock()
	if err := f.update(l.job); err != nil {
		return fmt.Errorf("read the history of table %s: %w", l.job.Name, err)
	}
	use(f.index)
	return nil
}

func (c *Cache) follower(k key) *follower {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.indexes == nil {
		c.indexes = map[key]*follower{}
	}
	if c.indexes[k] == nil {
		c.indexes[k] = &follower{cache: c, table: k.table}
	}
	return c.indexes[k]
}

// share returns the memory that f may use: what the others leave, but at least an equal part. It
// first discards idle indexes.
func (c *Cache) share(f *follower, now time.Time) int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	f.updated = now
	left, parts := c.MaxBytes, int64(1)
	for _, other := range c.indexes {
		switch {
		case other == f:
		case now.Sub(other.updated) > maxIdle && other.mu.TryLock():
			other.discard()
			other.mu.Unlock()
		case other.bytes.Load() > 0:
			left, parts = left-other.bytes.Load(), parts+1
		}
	}
	if c.MaxBytes == 0 {
		return math.MaxInt64
	}
	return max(left, c.MaxBytes/parts)
}
