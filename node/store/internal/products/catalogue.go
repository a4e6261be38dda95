// Package products stores a table's catalogue, and keeps an index of it in memory.
//
// The catalogue is a set of the table's named values. Backups and moves therefore include it, while
// jobs, queries, erasures and expiry, which read only rows, never see it. Products are divided
// among shards by a hash of their id, so a change needs the memory of one shard at a time.
package products

import (
	"errors"
	"sync"

	"choir.example/internal/basket/catalogue"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/unavailable"
	"choir.example/internal/usererr"
	"choir.example/node/store/internal/engine"
	"choir.example/node/store/internal/table"
)

// Catalogue is the catalogue of one table. It is safe for concurrent use.
type Catalogue struct {
	table *table.Table
	// changing is held while the catalogue is written or loaded. Acquire it before mu, but after
	// the table's lock: taking that publishes the queued posts, which may load the index.
	changing sync.Mutex

	mu      sync.Mutex       // guards the fields below, and the index's contents
	index   *catalogue.Index // nil if the catalogue is empty
	loaded  bool
	stamp   uint64 // of the state that the index matches
	writing bool   // a change is under way, which the index will follow before it is acknowledged
	version uint64 // counts the changes of the index
}

// New returns the catalogue of a table. It reads nothing.
func New(t *table.Table) *Catalogue { return &Catalogue{table: t} }

// Summary describes a catalogue.
type Summary struct {
	Items       int      `json:"items"`
	Unavailable int      `json:"unavailable"` // includes the items that are not listed
	Attributes  []string `json:"attributes"`
}

// Summary reads the whole catalogue, and counts its items.
func (c *Catalogue) Summary() (sum Summary, err error) {
	err = c.read(func(s *stored) error {
		sum.Attributes = append([]string{}, s.layout.Attributes...)
		return s.scan(func(e entry) error {
			listed, unavailable := e.state()
			if listed {
				sum.Items++
			}
			if unavailable {
				sum.Unavailable++
			}
			return nil
		})
	})
	return sum, err
}

// schema returns the table's schema, or an error if the table cannot have a catalogue.
func (c *Catalogue) schema() (*schemas.Schema, error) {
	s := c.table.Schema()
	if s == nil || s.LabelColumn().Kind != schemas.ID {
		return nil, usererr.WithKind(errors.New("the table has no items to recommend, because its "+
			"label is not of kind id"), unavailable.ErrInvalid)
	}
	return s, nil
}

// read calls f with the current catalogue.
func (c *Catalogue) read(f func(*stored) error) error {
	schema, err := c.schema()
	if err != nil {
		return err
	}
	sn := c.table.Pin()
	defer sn.Close()
	s, err := openStored(sn, schema)
	if err != nil {
		return err
	}
	return f(s)
}

// stampOf returns a number that changes with a state's catalogue. It is 0 if there is none.
func stampOf(st *engine.State) uint64 {
	return st.ValuesID(table.CataloguePrefix) + st.ValueID(table.UnavailableValue)
}
