package engine

import (
	"cmp"
	"encoding/hex"
	"fmt"
	"slices"
	"time"

	"choir.example/internal/data/schemas"
)

// Appender appends rows to an import within a transaction. It fills the import's last block before
// starting a new block, so many small commits create no more blocks than one large commit.
type Appender struct {
	tx *Tx
	// Import is the transaction's editable copy of the import's record. Tx.Commit fills in the
	// record's Order and row counts.
	Import *ImportRecord
	Now    int64 // default arrival time of rows, in Unix seconds
	// Report decides which new rows wait for their outcome. It is nil without a label delay.
	Report  *LabelReport
	groups  *schemas.Keys // nil if the schema has no group column
	periods schemas.Periods
	events  *schemas.EventLayout // nil unless the table is an event log
	// These hold the splits of groups in an import by period.
	storedGroups, newGroups splitsByGroup
	// `place` is the sequence number of the import's last block, or 0 if the import has no blocks.
	place uint64
	// `rows` holds the contents of the block that is being filled: first the rows that were already
	// stored, then the new ones. It is valid only while `open` is true.
	rows Rows
	open bool
	// err is the error from starting or writing a block. The next Add or Commit returns it.
	err error
}

// feedbackRows is the maximum number of rows in a block of feedback (the true outcomes of
// predictions). It is small because outcomes arrive one at a time, and each outcome rewrites the
// last block.
const feedbackRows = 256

// NewImport adds an empty import and returns its appender. The store must have a schema.
func (tx *Tx) NewImport(name string, shares Shares) *Appender {
	digest := tx.schema.Digest()
	salt, err := tx.splitSalt(shares)
	a := tx.AddImport(ImportRecord{Shares: shares, Salt: salt,
		Import: Import{ID: tx.NewImportID(), File: name,
			Schema: hex.EncodeToString(digest[:]), Time: tx.db.now().UTC().Truncate(time.Second)}})
	a.err = err
	return a
}

// AddImport adds an empty import with the record r and returns its appender.
func (tx *Tx) AddImport(r ImportRecord) *Appender {
	r.clearCounts()
	tx.imports[r.ID], tx.added = &r, append(tx.added, &r)
	return tx.AppendTo(r.ID)
}

// OpenImport returns an appender for the streaming import with the given name, and creates the
// import if necessary. A streaming import receives its rows in batches over time. The transaction
// must hold the edit lock (see DB.Edit).
func (tx *Tx) OpenImport(name string, shares Shares) (*Appender, error) {
	if tx.schema == nil {
		return nil, fmt.Errorf("%w; set a schema first", ErrNoSchema)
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
	a.rows = *tx.db.takeRows()
	if tx.schema != nil {
		a.Report, a.groups = NewLabelReport(tx.schema), schemas.GroupKeys(tx.schema)
		a.periods = schemas.PeriodsOf(tx.schema)
	}
	if tx.schema.Problem() == schemas.Events {
		a.events = new(schemas.EventPlaces(tx.schema))
	}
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

// NewImportID returns a random, unused import id.
func (tx *Tx) NewImportID() string {
	for {
		id := hex.EncodeToString(tx.db.box.NewKey()[:4])
		if _, used := tx.imports[id]; !used && tx.base.state.Import(id) == nil {
			return id
		}
	}
}

// Add validates a row against the schema and appends a copy of it. It returns the sequence number
// of the block that holds the row. If m.Arrived is 0, it defaults to a.Now. If m.FirstSeen is 0, it
// defaults to m.Arrived. The row's group or period, if any, decides its split instead of m.Part.
func (a *Appender) Add(row schemas.Row, m Meta) (place uint64, err error) {
	if err := schemas.CheckStored(a.tx.schema, row); err != nil {
		return 0, err
	}
	return a.AddUnchecked(row, m)
}

// AddUnchecked is like Add but does not validate the row, which the caller must have done.
func (a *Appender) AddUnchecked(row schemas.Row, m Meta) (place uint64, err error) {
	if !a.open && a.err == nil {
		a.err = a.start()
	}
	if a.err != nil {
		return 0, a.err
	}
	m.Arrived = cmp.Or(m.Arrived, a.Now)
	m.FirstSeen = cmp.Or(m.FirstSeen, m.Arrived)
	if m.Part, err = a.partOf(row, m.Part); err != nil {
		return 0, err
	}
	a.Report.Add(row, &m)
	a.noteEvent(row, &m)
	a.rows.add(row, m)
	if a.rows.Len() >= a.limit() {
		a.flush()
	}
	return a.place, a.err
}

// AddFeedback is like AddUnchecked for a feedback row, and also adds the row to the feedback index.
func (a *Appender) AddFeedback(row schemas.Row, m Meta, key FeedbackKey) (place uint64, err error) {
	if place, err = a.AddUnchecked(row, WithFeedbackKey(m, key)); err == nil {
		a.tx.hints[key] = place
	}
	return place, err
}

// WithFeedbackKey returns a copy of m with the given feedback key. Use it instead of AddFeedback to
// load many feedback rows at once. Such rows are added to the feedback index only after the commit.
func WithFeedbackKey(m Meta, key FeedbackKey) Meta {
	m.feedbackKey = key
	return m
}

// Close writes the last block and releases the appender's memory. No rows may be added afterwards.
func (a *Appender) Close() error {
	a.flush()
	a.tx.appenders = slices.DeleteFunc(a.tx.appenders,
		func(other *Appender) bool { return other == a })
	return a.err
}

// limit returns the maximum number of rows in a block of this import.
func (a *Appender) limit() int {
	n := rowsInBlock(a.tx.shape.Width())
	if a.Import.Feedback {
		return min(n, feedbackRows)
	}
	return n
}

// start opens the import's last block for appending. If that block is full, damaged or absent, it
// starts a new block.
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

// flush writes the buffered rows to the transaction as a block.
func (a *Appender) flush() {
	if a.open {
		a.open = false
		a.err = a.tx.write(a.Import.ID, &a.rows.Batch)
	}
}

// addDamaged records a row that was found to be damaged during a migration. It adds a one-row block
// that cannot be decrypted, so that reading the row still reports the damage.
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
