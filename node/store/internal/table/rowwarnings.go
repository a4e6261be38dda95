package table

import (
	"fmt"
	"math/bits"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/internal/present/format"
	"choir.example/node/store/internal/engine"
)

// exportInterval is how long after its delay a row may wait for the next export before the owner is
// warned.
const exportInterval = 7 * 24 * time.Hour

// RowWarnings describes, for the node's owner, the stored rows that the label delay or the group
// column keeps from being used as expected. It may read the whole table.
func (t *Table) RowWarnings() (all []string) {
	sn := t.Pin()
	defer sn.Close()
	schema := sn.State().Schema
	if schema == nil {
		return nil
	}
	warn := func(n int, noun, text string) {
		if n > 0 {
			all = append(all, fmt.Sprintf("table %s has %s %s", schema.Name, format.Count(n, noun), text))
		}
	}
	overdue := t.Now().Add(-min(exportInterval, schemas.LabelDelay(schema)))
	w := CountWaiting(schema, sn.State().Blocks, sn.ReadBlock, overdue.Unix())
	warn(w.Unreported, "row", "past the label delay whose final outcome was never reported; "+
		MaturityHint(schema))
	warn(w.Unlabelled, "row", "past the label delay without a label; if an empty cell means that "+
		"nothing happened, the label needs filled: true")
	warn(w.Undated, "row", "without a time, so the label delay never ends; import the times")
	// Errors mean damage, which is reported separately.
	straddling, _ := t.Straddling(sn)
	warn(straddling.count(), "validation row", "that cannot be evaluated, because the same groups "+
		"have training rows; to split the groups again, delete the imports and import the files "+
		"with the same --shares")
	warn(t.countMixedGroups(sn), "group", "with more than one customer; check that the group "+
		"column identifies one order")
	return all
}

// mixedGroups caches the result of countMixedGroups for one revision of the table.
type mixedGroups struct {
	revision uint64
	count    int
}

// countMixedGroups returns the number of stored groups that have several owners.
func (t *Table) countMixedGroups(sn *engine.Snapshot) int {
	if known := t.mixed.Load(); known != nil && known.revision == sn.State().Revision {
		return known.count
	}
	owners := t.NewGroupOwners(sn.State().Schema)
	if owners == nil {
		return 0
	}
	defer owners.Close()
	_ = sn.ScanWithWaiting(func(row schemas.Row, _ *engine.Meta) error { return owners.Add(0, row) })
	count, _, _ := owners.Mixed()
	t.mixed.Store(&mixedGroups{sn.State().Revision, count})
	return count
}

func (s Straddling) count() (n int) {
	for _, rows := range s {
		for _, word := range rows.Bits() {
			n += bits.OnesCount(uint(word))
		}
	}
	return n
}
