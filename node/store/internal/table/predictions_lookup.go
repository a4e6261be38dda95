package table

import (
	"math"
	"slices"

	"choir.example/internal/data/predictionlog"
	"choir.example/internal/data/records"
	"choir.example/internal/data/schemas"
	"choir.example/node/store/internal/engine"
)

// recentBlocks is how many of the newest blocks are searched for an order number without a time,
// besides those with open rows. Reading all blocks for every request would stall the table.
const recentBlocks = 64

// NewMatcher returns a matcher for the prediction log of a table, given a function that reads the
// table's values.
func NewMatcher(s *schemas.Schema, value func(name string) ([]byte, error)) *predictionlog.Matcher {
	sources, _ := ReadSources(value) // imports report the damage, which must not stop an erasure
	return predictionlog.NewMatcher(s, len(sources.Meeting(records.Loose)) > 1)
}

// storedRecord holds the stored lines of a record that has new requests.
type storedRecord struct {
	requests []*request
	lines    []records.Line
	final    []bool // by line, whether it has its outcome
}

// matchStoredLines finds the stored line of each request. A request takes a missing owner or time
// from a record with an id, so that erasure and expiry reach it even if that import is deleted.
func (w *logWriter) matchStoredLines(view View, b *predictionlog.Batch, all []request) error {
	rows := make([]schemas.Row, len(all))
	for n, r := range all {
		rows[n] = b.Rows[r.index] // its key may have values that the table lacks
	}
	var byRecord map[predictionlog.Key]*storedRecord // most requests have no stored line
	filing := predictionlog.NewFiling(view.State.Schema)
	err := eachLineNear(view, b.Table, rows, func(block *engine.Rows, i int) {
		if byRecord == nil {
			byRecord = groupByRecord(all)
		}
		record, ok := filing.Of(block.Row(i))
		if s := byRecord[record]; ok && s != nil {
			s.lines = append(s.lines,
				records.Line{Row: slices.Clone(block.Row(i)), Aliases: block.Meta[i].Aliases})
			s.final = append(s.final, !block.Meta[i].Waiting)
		}
	})
	if err != nil {
		return err
	}
	for _, s := range byRecord {
		if s.lines != nil {
			w.matchRecord(b, s)
		}
	}
	return nil
}

func groupByRecord(all []request) map[predictionlog.Key]*storedRecord {
	byRecord := make(map[predictionlog.Key]*storedRecord, len(all))
	for n := range all {
		r := &all[n]
		if byRecord[r.Record] == nil {
			byRecord[r.Record] = &storedRecord{}
		}
		byRecord[r.Record].requests = append(byRecord[r.Record].requests, r)
	}
	return byRecord
}

func (w *logWriter) matchRecord(b *predictionlog.Batch, s *storedRecord) {
	var requests []predictionlog.Request
	for _, r := range s.requests {
		w.setIdentity(&b.Header, r)
		requests = append(requests, w.matcher.Request(b.Schema, &b.Header, r.Entry))
	}
	for n, partner := range w.matcher.Match(requests, s.lines) {
		if partner.Role == predictionlog.Unpaired {
			continue
		}
		r := s.requests[n]
		r.final = s.final[partner.Line]
		if !w.matcher.Kind.HasID() {
			continue
		}
		r.stored = true
		line := s.lines[partner.Line]
		if w.owners.Lacks(r.row) {
			r.Aliases = r.Aliases.Join(line.Aliases)
		}
		for _, name := range b.Header.Identity {
			if at := w.tx.Shape().Columns[name][0]; math.IsNaN(r.row[at]) {
				r.row[at] = line.Row[at]
			}
		}
	}
}

// eachLineNear calls `do` for the stored lines of the requests' records, and may call it for
// others.
func eachLineNear(
	view View, schema *schemas.Schema, requests []schemas.Row, do func(block *engine.Rows, i int),
) error {
	layout := records.NewLayout(schema)
	if layout.Kind() == records.Key {
		return view.EachLine(layout, requests,
			func(_ records.Record, block *engine.Rows, i int) error {
				do(block, i)
				return nil
			})
	}
	days := map[int64]float64{} // any time of each
	undated := false
	for _, row := range requests {
		if at, dated := layout.Time(row); dated {
			days[layout.Day(at)] = at
		} else {
			undated = true
		}
	}
	mayHold := func(n int, b *engine.Block) bool {
		for _, at := range days {
			if b.Times().MayOverlap(at-records.LongestDay, at+records.LongestDay) {
				return true
			}
		}
		return undated && (b.Waiting() > 0 || n >= len(view.State.Blocks)-recentBlocks)
	}
	var block engine.Rows
	for n, b := range view.State.Blocks {
		if !mayHold(n, b) {
			continue
		}
		if err := view.Read(b, &block); err != nil {
			return err
		}
		for i := range block.Len() {
			if block.Meta[i].Hidden&HiddenErased == 0 {
				do(&block, i)
			}
		}
	}
	return nil
}
