package table

import (
	"fmt"
	"math/bits"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/internal/present/advice"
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
	for _, w := range t.labelWarnings(sn, false) {
		all = append(all, w.Text+"; "+w.Fix.String())
	}
	if schema.Problem() == schemas.Totals { // totals are split by their step, whatever their lines' splits
		return all
	}
	// Errors mean damage, which is reported separately.
	if straddling, _ := t.Straddling(sn); straddling.count() > 0 {
		all = append(all, fmt.Sprintf("table %s has %s that cannot be evaluated, because the same "+
			"groups have training rows; to split the groups again, delete the imports and import the "+
			"files with the same --shares", schema.Name, format.Count(straddling.count(), "validation row")))
	}
	return all
}

// LabelWarning describes rows that lack their final label.
type LabelWarning struct {
	Table, Text string
	Fix         advice.Text
}

// StuckLabels returns the warnings about labels that newer rows should have brought, or that can
// never mature. The last rows of an old export are not stuck: no export could have completed them.
func (t *Table) StuckLabels() []LabelWarning {
	sn := t.Pin()
	defer sn.Close()
	return t.labelWarnings(sn, true)
}

func (t *Table) labelWarnings(sn *engine.Snapshot, onlyStuck bool) (all []LabelWarning) {
	schema := sn.State().Schema
	if schema == nil || schema.LabelDelay == "" {
		return nil
	}
	warn := func(n int, stuck bool, text string, fix any) {
		if n > 0 && (stuck || !onlyStuck) {
			text = fmt.Sprintf("table %s has %s %s", schema.Name, format.Count(n, "row"), text)
			all = append(all, LabelWarning{schema.Name, text, advice.New(fix)})
		}
	}
	w := t.countWaiting(sn, t.Now().Add(-min(exportInterval, schemas.LabelDelay(schema))))
	warn(w.Unreported, w.firstUnreported <= w.newest,
		"past the label delay whose final outcome was never reported", MaturityHint())
	// Some rows never get a label, such as the delivery time of a cancelled order.
	rows, notDue := int(sn.State().Len()), w.Rows-w.Unreported-w.Unlabelled-w.Undated
	many := 3*w.Unlabelled >= rows || notDue > 0 && 3*w.newlyUnlabelled >= notDue
	warn(w.Unlabelled, many && w.firstUnlabelled <= w.newest, "past the label delay without a label",
		"import the outcomes; if an empty cell means that nothing happened, the label needs filled: true")
	warn(w.Undated, 20*w.Undated >= rows, "without a time, so the label delay never ends",
		"import the times")
	return all
}

// waitingCount is a result of CountWaiting for one revision of the table.
type waitingCount struct {
	Waiting
	revision uint64
	asOf     int64
}

// countWaiting is like CountWaiting, but reads an unchanged table at most once an hour.
func (t *Table) countWaiting(sn *engine.Snapshot, at time.Time) Waiting {
	st, asOf := sn.State(), at.Truncate(time.Hour).Unix()
	if c := t.waiting.Load(); c != nil && c.revision == st.Revision && c.asOf == asOf {
		return c.Waiting
	}
	w, complete := CountWaiting(st.Schema, st.Blocks, sn.ReadBlock, asOf)
	if complete {
		t.waiting.Store(&waitingCount{w, st.Revision, asOf})
	}
	return w
}

func (s Straddling) count() (n int) {
	for _, rows := range s {
		for _, word := range rows.Bits() {
			n += bits.OnesCount(uint(word))
		}
	}
	return n
}
