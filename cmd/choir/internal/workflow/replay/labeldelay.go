package replay

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"choir.example/internal/data/schemas"
	"choir.example/internal/data/totals"
	"choir.example/internal/usererr"
)

// With a label delay, a row is scored in its own period, but reaches its node only in the period in
// which its delay ends.

// checkLabelDelay returns an error if the delay cannot be counted in the source's periods.
func checkLabelDelay(s Source) error {
	if s.Schema.LabelDelay == "" && s.Schema.History == nil ||
		strings.EqualFold(s.Time, timeColumn(s.Schema)) {
		return nil
	}
	return usererr.Usage(fmt.Sprintf("the label delay or horizon is counted from column %s, but "+
		"--time is %s",
		timeColumn(s.Schema), s.Time), "omit --time")
}

// due returns the time at which the label of a row with the given time becomes known.
func (f *File) due(time float64) float64 {
	if f.stepStart != nil { // counts steps, because days and months vary in length
		return f.stepStart(time, totals.Horizon(f.source.Schema.History)-1)
	}
	delay := arrivalDelay(f.source.Schema)
	if delay == 0 {
		return time
	}
	return float64(schemas.StoredTime(time).Add(delay).Unix())
}

// delayArrivals sets Batch.matured in every period. indexes[i] is the calendar index of period i.
func (f *File) delayArrivals(rows []timedRow, nodes, indexes []int) {
	if arrivalDelay(f.source.Schema) == 0 {
		return
	}
	for i := range f.periods {
		f.periods[i].matured = make([][]Row, len(f.nodes))
	}
	for i, r := range rows {
		if at, _ := slices.BinarySearch(indexes, f.calendar.index(f.due(r.time))); at < len(indexes) {
			own := &f.periods[at].matured[nodes[i]]
			*own = append(*own, r.Row)
		}
	}
}

// arriving returns the rows that a node receives at the end of the period.
func (b Batch) arriving(node int) []Row {
	if b.matured != nil {
		return b.matured[node]
	}
	return b.Rows[node]
}

// learned returns the examples that a node gains at the end of the period.
func (b Batch) learned(node int) []Row {
	if b.totals != nil {
		return b.totals[node].arrived
	}
	return b.arriving(node)
}

// deliver imports the rows that arrive at a node in a period. Their labels are final, although the
// file that holds them has no newer rows.
func (f *Fleet) deliver(ctx context.Context, node int, b Batch) error {
	err := f.Import(ctx, node, b.Name, f.Members[node].overlap(f.table, b.arriving(node)))
	if err == nil && f.table.schema.LabelDelay != "" {
		_, err = f.Node(f.Members[node].Name).Store().Complete(ctx, f.Now())
	}
	return err
}
