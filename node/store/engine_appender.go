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

// appender adds rows to the end of an import, as a part of a change. It fills the import's last
// block before it starts another, so that many small commits make no more blocks than a large one.
type appender struct {
	c      *change
	record *record // the change's own; commit sets Order and the numbers of rows
	now    int64   // arrival of rows that name none
	place  uint64  // of the import's last block; 0 if there is none
	rows   Batch   // that block with the new rows, if open
	open   bool
	err    error // of settle; the next add or the commit returns it
}

// feedbackRows is the number of rows that fill a block of feedback. Outcomes come one by one, and
// each writes the last block again.
const feedbackRows = 256

// newImport adds an import without rows. The store must have a schema.
func (c *change) newImport(name string, shares Shares) *appender {
	digest := c.schema.Digest()
	return c.addImport(record{Shares: shares, Import: Import{ID: c.newID(), File: name,
		Schema: hex.EncodeToString(digest[:]), Time: c.s.now().UTC().Truncate(time.Second)}})
}

// addImport adds an import with a given record, and without rows.
func (c *change) addImport(r record) *appender {
	r.clearCounts()
	c.imports[r.ID], c.added = &r, append(c.added, &r)
	return c.appendTo(r.ID)
}

// openImport returns an appender for the import of a name that takes rows as they happen. It makes
// the import if there is none. The change must hold the lock.
func (c *change) openImport(name string, shares Shares) (*appender, error) {
	if c.schema == nil {
		return nil, fmt.Errorf("%w; set one first", ErrNoSchema)
	}
	for _, r := range c.allImports() {
		if r.Open && r.File == name {
			a := c.appendTo(r.ID)
			a.record.Time = time.Unix(a.now, 0).UTC()
			return a, nil
		}
	}
	a := c.newImport(name, shares)
	a.record.Open = true
	return a, nil
}

// appendTo returns the appender for an existing import.
func (c *change) appendTo(id string) *appender {
	for _, a := range c.appenders {
		if a.record.ID == id {
			return a
		}
	}
	a := &appender{c: c, record: c.ownImport(id), now: c.s.now().Unix()}
	if c.base.state.byID(id) != nil {
		for _, b := range slices.Backward(c.base.state.blocks) {
			if b.owner == id {
				a.place = b.place
				break
			}
		}
	}
	c.appenders = append(c.appenders, a)
	return a
}

// newID returns a random id that no import has.
func (c *change) newID() string {
	for {
		id := hex.EncodeToString(c.s.box.NewKey()[:4])
		if _, used := c.imports[id]; !used && c.base.state.byID(id) == nil {
			return id
		}
	}
}

// add appends a copy of a row that fits the schema, and returns the place of its block. If
// m.Arrived is 0 it is now; if m.FirstSeen is 0 it is the arrival.
func (a *appender) add(row schemas.Row, m Meta) (place uint64, err error) {
	if err := a.c.schema.Check(row); err != nil {
		return 0, err
	}
	return a.addUnchecked(row, m)
}

// addUnchecked is add for a row that was checked before.
func (a *appender) addUnchecked(row schemas.Row, m Meta) (place uint64, err error) {
	if !a.open && a.err == nil {
		a.err = a.start()
	}
	if a.err != nil {
		return 0, a.err
	}
	m.Arrived = cmp.Or(m.Arrived, a.now)
	m.FirstSeen = cmp.Or(m.FirstSeen, m.Arrived)
	a.rows.add(row, m)
	if a.rows.Len() >= a.limit() {
		a.settle()
	}
	return a.place, a.err
}

// limit returns the number of rows that fill a block.
func (a *appender) limit() int {
	n := rowsInBlock(a.c.shape.width())
	if a.record.Feedback {
		return min(n, feedbackRows)
	}
	return n
}

// start opens the last block if it has room and is not damaged, else a new one.
func (a *appender) start() error {
	if last := a.c.block(a.place); last != nil && last.rows() < a.limit() {
		err := a.c.read(a.place, &a.rows)
		a.open = err == nil
		if !errors.As(err, new(*rowError)) {
			return err
		}
	}
	a.rows.resize(0, a.c.shape.width())
	a.place = a.c.s.lastPlace.Add(1)
	a.rows.place, a.open = a.place, true
	return nil
}

// settle makes the open rows a block of the change.
func (a *appender) settle() {
	if a.open {
		a.open = false
		a.err = a.c.write(a.record.ID, &a.rows)
	}
}

// addDamaged adds a block of one row that cannot be read.
func (a *appender) addDamaged(m Meta) error {
	a.settle()
	if a.err != nil {
		return a.err
	}
	body, err := a.c.stage(nil)
	if err != nil {
		return err
	}
	body.key = [keyBytes]byte{}
	a.place = a.c.s.lastPlace.Add(1)
	b := &block{place: a.place, owner: a.record.ID, body: body, shape: a.c.shape.id}
	b.describe([]Meta{m})
	a.c.setBlock(b.place, b)
	return nil
}
