package store

import (
	"cmp"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"time"

	"choir.example/internal/data/schemas"
)

// Appender adds rows to the end of an import, as a part of a change. It fills the import's last
// block before it starts another, so that many small commits make no more blocks than a large one.
type Appender struct {
	tx     *change
	Import *ImportRecord // the change's own; commit sets Order and the numbers of rows
	Now    int64         // arrival of rows that name none
	place  uint64        // of the import's last block; 0 if there is none
	rows   Batch         // that block with the new rows, if open
	open   bool
	err    error // of settle; the next add or the commit returns it
}

// feedbackRows is the number of rows that fill a block of feedback. Outcomes come one by one, and
// each writes the last block again.
const feedbackRows = 256

// NewImport adds an import without rows. The store must have a schema.
func (tx *change) NewImport(name string, shares Shares) *Appender {
	digest := tx.schema.Digest()
	return tx.AddImport(ImportRecord{Shares: shares, Import: Import{ID: tx.NewImportID(), File: name,
		Schema: hex.EncodeToString(digest[:]), Time: tx.db.now().UTC().Truncate(time.Second)}})
}

// AddImport adds an import with a given record, and without rows.
func (tx *change) AddImport(r ImportRecord) *Appender {
	r.clearCounts()
	tx.imports[r.ID], tx.added = &r, append(tx.added, &r)
	return tx.AppendTo(r.ID)
}

// OpenImport returns an appender for the import of a name that takes rows as they happen. It makes
// the import if there is none. The change must hold the lock.
func (tx *change) OpenImport(name string, shares Shares) (*Appender, error) {
	if tx.schema == nil {
		return nil, fmt.Errorf("%w; set one first", ErrNoSchema)
	}
	for _, r := range tx.Imports() {
		if r.Open && r.File == name {
			a := tx.AppendTo(r.ID)
			a.Import.Time = time.Unix(a.Now, 0).UTC()
			return a, nil
		}
	}
	a := tx.NewImport(name, shares)
	a.Import.Open = true
	return a, nil
}

// AppendTo returns the appender for an existing import.
func (tx *change) AppendTo(id string) *Appender {
	for _, a := range tx.appenders {
		if a.Import.ID == id {
			return a
		}
	}
	a := &Appender{tx: tx, Import: tx.EditImport(id), Now: tx.db.now().Unix()}
	if tx.base.state.Import(id) != nil {
		for _, b := range slices.Backward(tx.base.state.Blocks) {
			if b.ImportID == id {
				a.place = b.Place
				break
			}
		}
	}
	tx.appenders = append(tx.appenders, a)
	return a
}

// NewImportID returns a random id that no import has.
func (tx *change) NewImportID() string {
	for {
		id := hex.EncodeToString(tx.db.box.NewKey()[:4])
		if _, used := tx.imports[id]; !used && tx.base.state.Import(id) == nil {
			return id
		}
	}
}

// Add appends a copy of a row that fits the schema, and returns the place of its block. If
// m.Arrived is 0 it is now; if m.FirstSeen is 0 it is the arrival.
func (a *Appender) Add(row schemas.Row, m Meta) (place uint64, err error) {
	if err := a.tx.schema.Check(row); err != nil {
		return 0, err
	}
	return a.AddUnchecked(row, m)
}

// AddUnchecked is add for a row that was checked before.
func (a *Appender) AddUnchecked(row schemas.Row, m Meta) (place uint64, err error) {
	if !a.open && a.err == nil {
		a.err = a.start()
	}
	if a.err != nil {
		return 0, a.err
	}
	m.Arrived = cmp.Or(m.Arrived, a.Now)
	m.FirstSeen = cmp.Or(m.FirstSeen, m.Arrived)
	a.rows.add(row, m)
	if a.rows.Len() >= a.limit() {
		a.flush()
	}
	return a.place, a.err
}

// limit returns the number of rows that fill a block.
func (a *Appender) limit() int {
	n := rowsInBlock(a.tx.shape.Width())
	if a.Import.Feedback {
		return min(n, feedbackRows)
	}
	return n
}

// start opens the last block if it has room and is not damaged, else a new one.
func (a *Appender) start() error {
	if last := a.tx.Block(a.place); last != nil && last.Len() < a.limit() {
		err := a.tx.Read(a.place, &a.rows)
		a.open = err == nil
		if !errors.As(err, new(*BlockError)) {
			return err
		}
	}
	a.rows.resize(0, a.tx.shape.Width())
	a.place = a.tx.db.lastPlace.Add(1)
	a.rows.place, a.open = a.place, true
	return nil
}

// flush makes the open rows a block of the change.
func (a *Appender) flush() {
	if a.open {
		a.open = false
		a.err = a.tx.write(a.Import.ID, &a.rows)
	}
}

// addDamaged adds a block of one row that cannot be read.
func (a *Appender) addDamaged(m Meta) error {
	a.flush()
	if a.err != nil {
		return a.err
	}
	body, err := a.tx.stage(nil)
	if err != nil {
		return err
	}
	body.key = [keyBytes]byte{}
	a.place = a.tx.db.lastPlace.Add(1)
	b := &Block{Place: a.place, ImportID: a.Import.ID, body: body, ShapeID: a.tx.shape.ID}
	b.summarize([]Meta{m})
	a.tx.setBlock(b.Place, b)
	return nil
}
