package store

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

// Import describes an imported file, or all feedback.
type Import struct {
	ID     string `json:"id"`     // for Delete
	File   string `json:"file"`   // name of the file
	Digest string `json:"sha256"` // of the file's bytes and its filter, in hex; empty for feedback
	Schema string `json:"schema"` // digest of the schema, in hex
	// of the import; for feedback, of the newest example
	Time       time.Time `json:"time"`
	Rows       int       `json:"rows"`              // in the store
	Train      int       `json:"train"`             // of Rows
	Validation int       `json:"validation"`        // of Rows
	Held       int       `json:"held"`              // of Rows
	Skipped    int       `json:"skipped,omitempty"` // bad rows, which were left out
}

// record is the directory's entry for an import.
type record struct {
	Import
	Shares Shares `json:"shares"`
	// counts imports from 1; rows are read in this order
	Order    uint64 `json:"order"`
	Feedback bool   `json:"feedback,omitempty"` // the import that holds outcomes of predictions
	Open     bool   `json:"open,omitempty"`     // it takes rows as they happen
	Hidden   int    `json:"hidden,omitempty"`   // rows, besides Rows
	// the part of each row follows from its key alone, or in feedback from its prediction
	ByKey bool `json:"by_key,omitempty"`
	// Rows that damage took. The record stays even without rows: it gives those that come back their
	// first day, and so keeps them from a second privacy budget.
	Lost int `json:"lost,omitempty"`
	// it lacks rows of its sheet, because other imports of the workbook had them
	Partial bool `json:"partial,omitempty"`
	// only of a workbook with several sheets
	Forms sheetForms `json:"forms,omitzero"`
	reviewed
	readWith
}

func (r *record) slot() string  { return string(slotImport) + r.ID }
func (r *record) content() blob { return blob{} }

func (r *record) encode() []byte {
	c := *r
	if c.Time = c.Time.UTC(); c.Time.Year() < 0 || c.Time.Year() > 9999 { // JSON has no such times
		c.Time = time.Time{}
	}
	b, err := json.Marshal(c)
	if err != nil {
		panic(err) // only the time can fail
	}
	return b
}

// addRows adds the rows of a block to the counts, or with a sign of -1 takes them away.
func (r *record) addRows(b *block, sign int) {
	r.Train += sign * int(b.counts[Train.code()])
	r.Validation += sign * int(b.counts[Validation.code()])
	r.Held += sign * int(b.counts[Held.code()])
	r.Rows, r.Hidden = r.Rows+sign*b.visible(), r.Hidden+sign*int(b.hidden)
}

// clearCounts makes the record one without rows.
func (r *record) clearCounts() { r.Rows, r.Train, r.Validation, r.Held, r.Hidden = 0, 0, 0, 0, 0 }

// part returns the part of row n of the file, counted from 1.
func (r *record) part(n int) Part { return r.Shares.part(r.Digest, n) }

// in returns the number of rows in a part.
func (r *record) in(part Part) int {
	switch part {
	case Train:
		return r.Train
	case Validation:
		return r.Validation
	case Held:
		return r.Held
	}
	return 0
}

// public returns the description for the owner.
func (r *record) public() Import {
	i := r.Import
	if r.Feedback {
		i.ID = FeedbackID
	}
	return i
}

// List returns all imports, oldest first.
func (s *Store) List() []Import {
	all := []Import{}
	for _, r := range s.state.Load().imports {
		all = append(all, r.public())
	}
	return all
}

// ErrNoImport says that the store does not have an import.
var ErrNoImport = errors.New("there is no such import")

// Delete destroys an import: its rows, its record and their keys. Afterwards the remaining keys
// cannot decrypt its rows in any copy of the store's file. Models that were trained on the rows do
// not change.
func (s *Store) Delete(id string) (Import, error) {
	c, err := s.edit(context.Background())
	if err != nil {
		return Import{}, err
	}
	defer c.abort()
	r := c.base.state.find(id)
	if r == nil {
		return Import{}, fmt.Errorf("delete import %q of %s: %w", id, s.path, ErrNoImport)
	}
	c.destroy()
	c.erases = true
	c.dropImport(r.ID)
	if err = c.forgetWordsIfRoom(context.Background()); err == nil {
		err = c.commit()
	}
	if err != nil {
		return Import{}, fmt.Errorf("delete import %s of %s: %w", id, s.path, err)
	}
	return r.public(), nil
}

// find returns an import by its id or a unique prefix of at least 4 characters, nil if there is
// none.
func (st *state) find(id string) *record {
	if id == FeedbackID {
		return st.feedback()
	}
	if r := st.byID(id); r != nil || len(id) < 4 {
		return r
	}
	var found []*record
	for _, r := range st.imports {
		if strings.HasPrefix(r.ID, id) {
			found = append(found, r)
		}
	}
	if len(found) != 1 {
		return nil
	}
	return found[0]
}

// ownImport returns the change's copy of a record, which the caller may edit; nil if there is none.
func (c *change) ownImport(id string) *record {
	if r, changed := c.imports[id]; changed {
		return r
	}
	r := c.base.state.byID(id)
	if r == nil {
		return nil
	}
	own := *r
	c.imports[id] = &own
	return &own
}

// allImports returns the imports as the change has left them, oldest first. Their counts are those
// before the change.
func (c *change) allImports() []*record {
	all := make([]*record, 0, len(c.base.state.imports)+len(c.added))
	for _, r := range c.base.state.imports {
		if own, changed := c.imports[r.ID]; changed {
			r = own
		}
		if r != nil {
			all = append(all, r)
		}
	}
	return append(all, c.added...)
}

// dropImport removes an import with its rows.
func (c *change) dropImport(id string) {
	if c.base.state.byID(id) != nil { // its time may be the only record of its arrival
		c.keepImportLog()
	}
	for _, b := range c.blocks() {
		if b.owner == id {
			c.drop(b.place)
		}
	}
	c.imports[id] = nil
	c.added = slices.DeleteFunc(c.added, func(r *record) bool { return r.ID == id })
}
