package store

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"choir.example/internal/present/format"
	"choir.example/node/store/internal/forget"
)

// Forgotten rows must not come back. New rows pass a gate, and every commit calls keepErasedOut.

// tombstonesValue is the name under which each table of a backup has the node's tombstones.
const tombstonesValue = "tombstones"

// gate returns the gate for a change's new rows. Only the confirmed time makes a row too old.
func (c *change) gate() *forget.Gate {
	c.gated = true
	_, cutoff := c.s.forgetting.moment(0).cutoffs(c.schema.Name)
	return forget.NewGate(c.schema, *c.stones, c.s.now().Unix(), cutoff)
}

// watchZones makes the reader of a source tell which times name no zone, if a tombstone may ask.
func (s *Store) watchZones(src *Source) {
	src.CSV.Zoneless = nil
	if len(s.forgetting.tombstones()) > 0 {
		src.CSV.Zoneless = new(bool)
	}
}

// timing is that of the row which was read last.
func (src *Source) timing() forget.Timing {
	if zoneless := src.CSV.Zoneless; zoneless != nil && !*zoneless {
		return forget.Exact
	}
	return forget.Zoneless
}

func (o *Outcome) timing() forget.Timing {
	switch {
	case o.Undated:
		return forget.Undated
	case o.Zoneless:
		return forget.Zoneless
	}
	return forget.Exact
}

// forgottenText describes the rows that a gate has refused, as the end of a sentence.
func forgottenText(expired, blocked int) (text string) {
	if expired > 0 {
		text += fmt.Sprintf(", %s older than keep left out", format.Count(expired, "row"))
	}
	if blocked > 0 {
		text += fmt.Sprintf(", %s of erased customers blocked", format.Count(blocked, "row"))
	}
	return text
}

// admit reports whether an outcome may be stored. It gives the outcome copies of its rows, which
// the gate may have edited.
func (o *Outcome) admit(gate *forget.Gate) (admitted bool) {
	o.Rows = slices.Clone(o.Rows)
	for i := range o.Rows {
		o.Rows[i] = slices.Clone(o.Rows[i])
		admitted = gate.Admit(o.Rows[i], o.timing()) // they differ only in their labels
	}
	return admitted
}

// admit removes the rows from a batch that the gate refuses, and grows the schema for the others.
func (b *arrivals) admit(c *change) (err error) {
	c.schema = b.growth.Schema()
	gate, kept := c.gate(), 0
	for i, row := range b.rows {
		if gate.Admit(row, b.timings[i]) {
			b.rows[kept], b.lines[kept], b.absent[kept] = row, b.lines[i], b.absent[i]
			kept++
			b.numbers = append(b.numbers, i+1)
		}
	}
	b.rows, b.lines, b.Expired, b.Blocked = b.rows[:kept], b.lines[:kept], gate.Expired, gate.Blocked
	b.Grown, err = c.grow(b.growth, b.rows)
	b.Schema = c.schema
	return err
}

// keepErasedOut runs before a change commits, under the edit lock. An erasure that is ordered later
// waits for that lock. One that was ordered while the change ran without it may have missed rows.
func (c *change) keepErasedOut() error {
	now := c.s.forgetting.stones.Load()
	lost := c.s.forgetting.lostStones
	switch {
	case lost != nil && (c.gated || c.restore):
		return lost
	case c.restore:
		return c.restoreTombstones(*now)
	case !c.counted || now == c.stones || c.schema == nil:
		return nil
	}
	erased := erasedBy(c.schema, now.NotAppliedTo(*c.stones))
	own := slices.DeleteFunc(c.blocks(), func(b *block) bool { return c.written[b.place] == nil })
	v := &sieve{change: c, ctx: context.Background()}
	err := v.each(own, func(_ *block, rows *Batch) error {
		for i := range rows.Meta {
			if m := &rows.Meta[i]; m.Hidden&hiddenErased == 0 && erased(rows.Row(i), m) {
				return errors.New("a customer of these rows was erased in the meantime; import them again")
			}
		}
		return nil
	})
	return errors.Join(err, v.unread)
}

// restoreTombstones adds a backup's tombstones to the node's, and takes the rows out of the restore
// that were erased since the backup was made.
func (c *change) restoreTombstones(own forget.Tombstones) error {
	encoded, err := c.value(tombstonesValue)
	if err != nil {
		return err
	}
	backup, err := forget.Decode(encoded)
	if err != nil {
		return err
	}
	c.remove(tombstonesValue)
	if since := own.Merge(backup).NotAppliedTo(backup); len(since) > 0 {
		v := &sieve{change: c, ctx: context.Background()}
		n, err := v.removeRows(erasedBy(c.schema, since))
		if err == nil {
			err = c.forgetWords(v.ctx)
		}
		if err := errors.Join(err, v.unread); err != nil {
			return err
		}
		if n > 0 {
			c.s.log.Info("rows of erased customers were not restored", "table", c.schema.Name, "rows", n)
		}
	}
	if len(backup) == 0 {
		return nil
	}
	return c.s.forgetting.changeTombstones(
		func(ts forget.Tombstones) forget.Tombstones { return ts.Merge(backup) })
}
