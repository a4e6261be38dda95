package store

import (
	"context"
	"errors"
	"slices"

	"choir.example/internal/data/schemas"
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

// erasedBy selects the stored rows that some tombstones stand for.
func erasedBy(schema *schemas.Schema, stones forget.Tombstones) choice {
	matcher := forget.NewMatcher(schema, stones)
	return func(row schemas.Row, m *Meta) bool { return matcher.Erased(row, m.Arrived) }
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
