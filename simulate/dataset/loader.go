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

// Loader reads each data set once, so that experiments with the same data share its memory. It is
// safe for concurrent use. The zero value is ready.
type Loader struct {
	// Schema reads the schema file of a data set of rows. If it is nil, the file is JSON.
	Schema func(path string) (*schemas.Schema, error)

	// Encode puts vectors in place of the rows' texts. Only a schema with an encoder needs it, and
	// Schema must then fill in the encoder's digest and dim. It must be safe for concurrent use.
	Encode func(s *schemas.Schema, rows []schemas.Row) error

	// Doubtful is called for each file of which rows were skipped or whose numbers may be misread. It
	// must be safe for concurrent use. It may be nil.
	Doubtful func(path string, skipped validate.Skipped)

	mu    sync.Mutex // guards loads
	loads map[cacheKey]*cacheEntry
	order []cacheKey // oldest first
}

// cacheKey identifies a data set.
type cacheKey struct {
	settings DataSettings
	seed     uint64 // 0 if the seed does not change the data
}

// cacheEntry is a data set that is read only once.
type cacheEntry struct {
	once sync.Once
	set  *Dataset
	err  error
}

// maxCached is how many data sets a loader keeps. A sweep seldom switches between more.
const maxCached = 4

// Load returns a data set, and reads it if necessary. The seed determines generated data, and the
// division into training and test data if the data set has none. The result is shared and
// read-only.
func (l *Loader) Load(s DataSettings, seed uint64) (*Dataset, error) {
	d, err := l.LoadRows(s, seed)
	if err != nil {
		return nil, err
	}
	return d.WithInputs(schemas.InputsStandard)
}

// LoadRows is Load, but rows may have no features and statistics until WithInputs makes them.
func (l *Loader) LoadRows(s DataSettings, seed uint64) (*Dataset, error) {
	entry, err := s.find()
	if err != nil {
		return nil, setting.In("data", err)
	}
	key := cacheKey{settings: s}
	key.settings.Public = 0 // set aside later, from the same data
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

// entryFor returns the entry of a data set. If the loader is full, it drops the oldest entry.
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
