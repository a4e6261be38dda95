package engine

import (
	"cmp"
	"encoding/hex"
	"fmt"
	"slices"
	"time"

	"choir.example/internal/data/schemas"
)

// Appender adds rows to the end of an import, as a part of a transaction. It fills the import's
// last block before it starts another, so that many small commits make no more blocks than a large
// one.
type Appender struct {
	tx     *Tx
	Import *ImportRecord // the transaction's own; commit sets Order and the numbers of rows
	Now    int64         // arrival of rows that name none
	place  uint64        // of the import's last block; 0 if there is none
	rows   Rows          // that block with the new rows, if open
	open   bool
	err    error // of flush; the next Add or the commit returns it
}

// feedbackRows is the number of rows that fill a block of feedback. Outcomes come one by one, and
// each writes the last block again.
const feedbackRows = 256

// NewImport adds an import without rows. The store must have a schema.
func (tx *Tx) NewImport(name string, shares Shares) *Appender {
	digest := tx.schema.Digest()
	return tx.AddImport(ImportRecord{Shares: shares,
		Import: Import{ID: tx.NewImportID(), File: name,
			Schema: hex.EncodeToString(digest[:]), Time: tx.db.now().UTC().Truncate(time.Second)}})
}

// AddImport adds an import with a given record, and without rows.
func (tx *Tx) AddImport(r ImportRecord) *Appender {
	r.clearCounts()
	tx.imports[r.ID], tx.added = &r, append(tx.added, &r)
	return tx.AppendTo(r.ID)
}

// OpenImport returns an appender for the import of a name that takes rows as they happen. It makes
// the import if there is none. The transaction must hold the lock.
func (tx *Tx) OpenImport(name string, shares Shares) (*Appender, error) {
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
func (tx *Tx) AppendTo(id string) *Appender {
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
func (tx *Tx) NewImportID() string {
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

// AddUnchecked is Add for a row that was checked before.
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

// AddFeedback is AddUnchecked for a row of feedback, which it also adds to the feedback index.
func (a *Appender) AddFeedback(row schemas.Row, m Meta, key FeedbackKey) (place uint64, err error) {
	if place, err = a.AddUnchecked(row, WithFeedbackKey(m, key)); err == nil {
		a.tx.hints[key] = place
	}
	return place, err
}

// WithFeedbackKey returns m with a key, for bulk loads. Such rows are indexed after the commit.
func WithFeedbackKey(m Meta, key FeedbackKey) Meta {
	m.feedbackKey = key
	return m
}

// Close writes the last block, so that the transaction need not keep the appender's memory. No row
// may be added afterwards.
func (a *Appender) Close() error {
	a.flush()
	a.tx.appenders = slices.DeleteFunc(a.tx.appenders,
		func(other *Appender) bool { return other == a })
	return a.err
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
		if !IsBlockError(err) {
			return err
		}
	}
	a.rows.resize(0, a.tx.shape.Width())
	a.place = a.tx.db.lastPlace.Add(1)
	a.rows.place, a.open = a.place, true
	return nil
}

// flush makes the open rows a block of the transaction.
func (a *Appender) flush() {
	if a.open {
		a.open = false
		a.err = a.tx.write(a.Import.ID, &a.rows.Batch)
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
