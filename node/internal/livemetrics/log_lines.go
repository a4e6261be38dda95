package livemetrics

import (
	"cmp"
	"maps"
	"slices"

	"choir.example/internal/data/predictionlog"
	"choir.example/internal/data/records"
	"choir.example/node/internal/examples"
	"choir.example/node/store"
)

// loggedRecord describes a record that has predictions, which may be for several lines.
type loggedRecord struct {
	oldest int64   // time of its first prediction
	size   int     // number of predictions and stored lines
	blocks []int32 // that hold its lines, in order
}

// mayAnswer reports whether a row's outcome was unknown at the record's first prediction.
func (l *loggedRecord) mayAnswer(m *store.Meta) bool {
	return m.Waiting || examples.ArrivalOf(m) >= l.oldest
}

// joinLines finds the outcomes of a table whose records may have several lines. Pairing needs the
// inputs of both sides, so it handles a few records at a time.
func (j *joinedLog) joinLines(
	model string, m *predictionlog.Matcher, oldest int64, known *blockArrivals,
) error {
	logged := map[predictionlog.Key]*loggedRecord{}
	for _, o := range j.outcomes {
		if logged[o.record] == nil {
			logged[o.record] = &loggedRecord{oldest: o.predicted}
		}
		l := logged[o.record]
		l.oldest = min(l.oldest, o.predicted)
		l.size++
	}
	err := j.eachRowSince(oldest, known, func(r storedRow) {
		record, ok := m.Of(r.values)
		if l := logged[record]; ok && l != nil && l.mayAnswer(&r.meta) {
			l.size++
			if len(l.blocks) == 0 || l.blocks[len(l.blocks)-1] != r.block {
				l.blocks = append(l.blocks, r.block)
			}
		}
	})
	maps.DeleteFunc(logged, func(_ predictionlog.Key, l *loggedRecord) bool {
		return l.blocks == nil
	})
	waiting := slices.SortedFunc(maps.Keys(logged), func(a, b predictionlog.Key) int {
		return cmp.Or(cmp.Compare(logged[a].blocks[0], logged[b].blocks[0]), cmp.Compare(a, b))
	})
	limit := max(predictionlog.MaxMatchedValues/j.table.Schema().Values(), 1)
	for err == nil && len(waiting) > 0 {
		some := map[predictionlog.Key]*loggedRecord{}
		for size := 0; len(waiting) > 0 && size < limit; waiting = waiting[1:] {
			some[waiting[0]] = logged[waiting[0]]
			size += logged[waiting[0]].size
		}
		err = j.joinRecords(model, m, some)
	}
	return err
}

func (j *joinedLog) joinRecords(
	model string, m *predictionlog.Matcher, logged map[predictionlog.Key]*loggedRecord,
) error {
	stored, err := j.linesOf(m, logged)
	if err != nil {
		return err
	}
	requests := m.Requests(j.Log, predictionlog.ModelPrefix(model),
		func(record predictionlog.Key) bool { return logged[record] != nil })
	for _, record := range slices.Sorted(maps.Keys(requests)) {
		var lines []records.Line
		for _, r := range stored[record] {
			lines = append(lines, records.Line{Row: r.values, Aliases: r.meta.Aliases})
		}
		for n, partner := range m.Match(requests[record], lines) {
			switch o := j.outcomeOf(requests[record][n].Key); {
			case o == nil: // its chunk could not be read at first
			case partner.Role == predictionlog.Repeat:
				o.repeat = true
			case partner.Role != predictionlog.First:
			case examples.ArrivalOf(&stored[record][partner.Line].meta) >= o.predicted:
				j.close(o, stored[record][partner.Line])
			}
		}
	}
	return cmp.Or(j.table.Err(), j.pause())
}

// linesOf reads the stored lines of some records.
func (j *joinedLog) linesOf(
	m *predictionlog.Matcher, logged map[predictionlog.Key]*loggedRecord,
) (map[predictionlog.Key][]storedRow, error) {
	var blocks []int32
	for _, l := range logged {
		blocks = append(blocks, l.blocks...)
	}
	slices.Sort(blocks)
	stored := map[predictionlog.Key][]storedRow{}
	var batch store.Batch
	for _, block := range slices.Compact(blocks) {
		err := j.eachRowOf(block, &batch, func(r storedRow) {
			record, ok := m.Of(r.values)
			if l := logged[record]; ok && l != nil && l.mayAnswer(&r.meta) {
				r.values = slices.Clone(r.values)
				stored[record] = append(stored[record], r)
			}
		})
		if err != nil {
			return nil, err
		}
	}
	return stored, nil
}
