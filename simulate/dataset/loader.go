package dataset

import (
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"sync"

	"choir.example/internal/config/setting"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
)

// Loader loads and caches data sets, so that experiments on the same data share one copy. It is
// safe for concurrent use. The zero value is ready to use.
type Loader struct {
	// Schema is an optional function that reads the schema file of a tabular data set. By default,
	// the file is parsed as JSON.
	Schema func(path string) (*schemas.Schema, error)

	// Encode replaces the texts in the rows with their embedding vectors. It is required only if
	// the schema names a text encoder. In that case, the Loader.Schema function must fill in the
	// encoder's digest and dimension. Encode must be safe for concurrent use.
	Encode func(s *schemas.Schema, rows []schemas.Row) error
	// EncodeAndCount, if set, replaces Encode. It also returns the number of truncated texts, which
	// becomes a warning of the data set.
	EncodeAndCount func(s *schemas.Schema, rows []schemas.Row) (truncated int, err error)

	// Warn is an optional callback. It is called for each file that has skipped rows or
	// validation warnings, such as numbers that may have been misread. It must be safe for
	// concurrent use.
	Warn func(path string, skipped validate.Skipped)

	mu    sync.Mutex // guards the cache (the two fields below)
	loads map[cacheKey]*cacheEntry
	order []cacheKey // keys of the cached data sets, oldest first, for eviction
}

// cacheKey identifies a data set.
type cacheKey struct {
	settings DataSettings
	seed     uint64 // 0 if the seed does not change the data
}

// cacheEntry holds the result of loading a data set once.
type cacheEntry struct {
	once sync.Once
	set  *Dataset
	err  error
}

// maxCached is the maximum number of data sets that a loader caches. A sweep rarely uses more.
const maxCached = 4

// Load returns a data set, reading it if it is not cached. The seed determines synthetic data, and
// the train/test split if the data set does not define one. The result is shared and read-only.
func (l *Loader) Load(s DataSettings, seed uint64) (*Dataset, error) {
	d, err := l.LoadRows(s, seed)
	if err != nil {
		return nil, err
	}
	return d.WithInputs(schemas.InputsStandard)
}

// LoadRows is like Load, but may skip computing the features and statistics of tabular data. Call
// Dataset.WithInputs to compute them.
func (l *Loader) LoadRows(s DataSettings, seed uint64) (*Dataset, error) {
	entry, err := s.find()
	if err != nil {
		return nil, setting.In("data", err)
	}
	key := cacheKey{settings: s}
	// Omit the Public setting from the cache key, because it does not affect loading. The examples
	// that it reserves for the server are set aside afterwards.
	key.settings.Public = 0
	if entry.seeded(s) {
		key.seed = seed
	}
	one := l.entryFor(key)
	one.once.Do(func() {
		digests, unreadable := entry.publishedDigests(s)
		if one.set, one.err = entry.read(l, s, seed); one.err != nil {
			return
		}
		if digests != nil {
			one.set.Digests = digests
		}
		one.err = cmp.Or(unreadable, one.set.Check())
	})
	if one.err != nil {
		return nil, setting.In("data", fmt.Errorf("%s: %w", s.Name, one.err))
	}
	return one.set, nil
}

// entryFor returns the cache entry for a data set, creating it if necessary. If the cache is full,
// it evicts the oldest entry.
func (l *Loader) entryFor(key cacheKey) *cacheEntry {
	l.mu.Lock()
	defer l.mu.Unlock()
	if one := l.loads[key]; one != nil {
		return one
	}
	if l.loads == nil {
		l.loads = map[cacheKey]*cacheEntry{}
	}
	if len(l.order) == maxCached {
		delete(l.loads, l.order[0])
		l.order = l.order[1:]
	}
	l.loads[key], l.order = &cacheEntry{}, append(l.order, key)
	return l.loads[key]
}

// schema reads a schema file.
func (l *Loader) schema(path string) (*schemas.Schema, error) {
	if l.Schema != nil {
		return l.Schema(path)
	}
	b, err := os.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("schema: %w", err)
	}
	if !json.Valid(b) {
		return nil, fmt.Errorf("schema: %s is not JSON", path)
	}
	s, err := schemas.ParseSchema(b)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return s, nil
}
