package engine

import (
	"encoding/binary"
	"slices"
	"sync"

	"choir.example/internal/data/schemas"
)

// partOf returns the split of a new row. `alone` is its split if it has neither group nor period.
// In an import by period, a group keeps the split of its first row, even after midnight.
func (a *Appender) partOf(row schemas.Row, alone Part) (Part, error) {
	part := alone
	group, grouped := a.groupOf(row)
	if grouped {
		part = PartOfHash(a.Import.Shares, group)
	}
	if !a.Import.ByPeriod {
		return part, nil
	}
	if split, dated := a.periods.Split(row, a.Import.Shares.Held > 0); dated {
		part = Parts()[split]
	}
	// Totals are split by their step, so finding the stored groups would read the table for
	// nothing.
	if !grouped || a.tx.schema.Problem() == schemas.Totals {
		return part, nil
	}
	stored := &a.tx.db.groupSplits
	stored.mu.Lock()
	defer stored.mu.Unlock()
	if a.newGroups == nil {
		if err := stored.update(a); err != nil {
			return "", err
		}
		a.storedGroups, a.newGroups, a.Import.GroupsByPeriod = stored.splits, splitsByGroup{}, true
	}
	if split, known := a.storedGroups[group]; known {
		return Parts()[split], nil
	}
	return a.newGroups.keepFirst(group, part), nil
}

func (a *Appender) groupOf(row schemas.Row) (hash uint64, ok bool) {
	if a.groups == nil {
		return 0, false
	}
	group, ok := a.groups.Of(row)
	return binary.BigEndian.Uint64(group[:]), ok
}

// splitsByGroup maps a group's hash to an index into Parts.
type splitsByGroup map[uint64]uint8

// keepFirst gives a group a split unless it has one, and returns the group's split.
func (s splitsByGroup) keepFirst(group uint64, part Part) Part {
	if _, known := s[group]; !known {
		s[group] = uint8(slices.Index(Parts(), part))
	}
	return Parts()[s[group]]
}

// groupSplits caches the splits of a table's stored groups, so that a write reads only the blocks
// that have changed. It is filled only for tables that split groups by period.
type groupSplits struct {
	mu     sync.Mutex // also guards Appender.storedGroups
	column string
	blocks map[uint64]readBlock // by place
	splits splitsByGroup
}

type readBlock struct {
	version string
	rows    int
}

// update adds the groups that were stored before the transaction. It starts again if rows have gone.
func (g *groupSplits) update(a *Appender) error {
	column, tx := a.groups.Columns()[0], a.tx
	valid := g.column == column
	for place, was := range g.blocks {
		now := tx.Base().Block(place)
		valid = valid && now != nil && now.Len() >= was.rows
	}
	if !valid {
		g.column, g.blocks, g.splits = column, map[uint64]readBlock{}, splitsByGroup{}
	}
	var rows Batch
	for _, b := range tx.Base().InOrder() {
		if g.blocks[b.Place].version == b.VersionTag() {
			continue
		}
		if err := tx.base.readFrom(tx.readBlob, tx.shape, b, &rows); IsBlockError(err) {
			continue // damage must not stop imports
		} else if err != nil {
			return err
		}
		from, to := tx.schema.Place(column)
		for i, m := range rows.Meta {
			if i > 0 && slices.Equal(rows.Row(i)[from:to], rows.Row(i - 1)[from:to]) {
				continue // the lines of an order are usually adjacent
			}
			if group, ok := a.groupOf(rows.Row(i)); ok {
				g.splits.keepFirst(group, m.Part)
			}
		}
		g.blocks[b.Place] = readBlock{b.VersionTag(), b.Len()}
	}
	return nil
}
