package livemetrics

import (
	"cmp"
	"math"
	"slices"
	"sort"

	"choir.example/internal/data/predictionlog"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/totals"
	"choir.example/internal/memo"
	"choir.example/node/internal/examples"
	"choir.example/node/store"
)

// outcome is what a table knows about a logged prediction.
type outcome struct {
	key, record predictionlog.Key
	predicted   int64 // Unix time
	// arrived is when the final label was last stored, or 0 while the prediction is open. A
	// correction does not change firstArrived.
	arrived, firstArrived int64
	label                 float64 // in the table's schema
	period                int32
	block, row            int32 // where Snapshot.ReadWithWaiting finds the row
	repeat                bool  // an earlier prediction was for the same row, so this one does not count
	group, cluster        int32 // see schemas.GroupCounter
	held                  bool  // in the test split, whose results stay on the node
}

// joinedLog is a model's prediction log with the outcomes of one snapshot. Joining them for every
// evaluation makes the results follow corrections, deleted imports and erasures.
type joinedLog struct {
	predictionlog.Log
	table    *store.Snapshot
	totals   *totals.Table // nil unless the served release forecasts totals
	pause    func() error
	periods  []predictionlog.Period
	damage   error     // of the first unreadable chunk
	outcomes []outcome // sorted by key
	// low and high bound the predicted numbers and the labels.
	low, high float64
	schemas   memo.Last[string, *schemas.Schema]

	groups, clusters *schemas.GroupCounter
	labelAt          int
}

// blockArrivals caches the latest result of lastChange in each block. Older blocks have no
// outcomes.
type blockArrivals struct {
	from   *store.Snapshot // closed; versions are valid until it reports an error
	latest map[store.BlockVersion]int64
}

// readKeys fills j.outcomes with open predictions, and returns the time of the oldest.
func (j *joinedLog) readKeys(model string) (oldest int64, _ error) {
	prefix, n := predictionlog.ModelPrefix(model), 0
	// Counting first halves the peak memory.
	j.damage = j.Each(prefix, func(*predictionlog.Header, *predictionlog.Entry) { n++ })
	j.periods, j.outcomes = j.Periods(prefix), make([]outcome, 0, n)
	oldest, j.low, j.high = math.MaxInt64, math.Inf(1), math.Inf(-1)
	for i, of := range j.periods {
		err := j.each(of, func(h *predictionlog.Header, e *predictionlog.Entry) {
			j.outcomes = append(j.outcomes,
				outcome{key: e.Key, record: e.Record, predicted: e.At, period: int32(i)})
			oldest = min(oldest, e.At)
			j.cover(e.Shared[0], e.Served()[0], h.Constant[0])
			j.cover(e.Naive...)
			j.cover(h.Mean...)
		})
		if err != nil {
			return 0, err
		}
	}
	slices.SortFunc(j.outcomes, func(a, b outcome) int { return cmp.Compare(a.key, b.key) })
	return oldest, nil
}

// each visits a period's entries. It skips damaged chunks; see joinedLog.damage.
func (j *joinedLog) each(
	of predictionlog.Period, do func(*predictionlog.Header, *predictionlog.Entry),
) error {
	_ = j.Each(of.Prefix(), do)
	return cmp.Or(j.table.Err(), j.pause())
}

func (j *joinedLog) join(model string, rows *examples.Reader, known *blockArrivals) error {
	oldest, err := j.readKeys(model)
	if err != nil || len(j.outcomes) == 0 {
		return err
	}
	if j.totals != nil {
		return j.joinTotals()
	}
	own := *j.table.Schema()
	own.SplitBy = rows.DatedSchema().SplitBy
	j.groups = schemas.NewGroupCounter(&own)
	j.clusters = schemas.NewClusterCounter(&own)
	j.labelAt = own.LabelPlace()
	matcher := j.table.PredictionMatcher()
	if !matcher.ByKey() {
		return j.joinLines(model, matcher, oldest, known)
	}
	return j.eachRowSince(oldest, known, func(r storedRow) {
		key, _ := matcher.Of(r.values)
		if o := j.outcomeOf(key); o != nil && lastChange(&r.meta) >= o.predicted {
			j.close(o, r)
		}
	})
}

// storedRow is a row with its position in the snapshot.
type storedRow struct {
	values     schemas.Row
	meta       store.Meta
	block, row int32
}

// lastChange returns when a row's label was last stored, or the end of time while the row waits.
func lastChange(m *store.Meta) int64 {
	if m.Waiting {
		return math.MaxInt64
	}
	return max(m.Arrived, m.Matured)
}

// eachRowSince visits the rows that are open, or have changed since a time. Their values are valid
// during the call.
func (j *joinedLog) eachRowSince(oldest int64, known *blockArrivals, do func(storedRow)) error {
	if known.from != nil && known.from.Err() != nil {
		known.latest = nil
	}
	next := map[store.BlockVersion]int64{}
	var batch store.Batch
	for block := range j.table.Blocks() {
		version := j.table.Version(block)
		latest, seen := known.latest[version]
		next[version] = latest
		if seen && latest < oldest {
			continue
		}
		err := j.eachRowOf(int32(block), &batch, func(r storedRow) {
			next[version] = max(next[version], lastChange(&r.meta))
			if lastChange(&r.meta) >= oldest {
				do(r)
			}
		})
		if err != nil {
			return err
		}
	}
	*known = blockArrivals{j.table, next}
	return nil
}

func (j *joinedLog) eachRowOf(block int32, batch *store.Batch, do func(storedRow)) error {
	if err := cmp.Or(j.pause(), j.table.ReadWithWaiting(int(block), batch)); err != nil {
		return err
	}
	for i, m := range batch.Meta {
		do(storedRow{batch.Row(i), m, block, int32(i)})
	}
	return nil
}

// close gives a prediction the outcome of its row, unless that is open.
func (j *joinedLog) close(o *outcome, r storedRow) {
	if r.meta.Waiting {
		return
	}
	o.arrived = lastChange(&r.meta)
	o.firstArrived = examples.ArrivalOf(&r.meta)
	o.label = r.values[j.labelAt]
	o.block = r.block
	o.row = r.row
	o.group = int32(j.groups.Add(r.values))
	o.cluster = int32(j.clusters.Add(r.values))
	o.held = r.meta.Part == store.Held
	j.cover(o.label)
}

func (j *joinedLog) cover(numbers ...float64) {
	for _, x := range numbers {
		if !math.IsNaN(x) {
			j.low, j.high = min(j.low, x), max(j.high, x)
		}
	}
}

// outcomeOf returns nil if the key is not in the log.
func (j *joinedLog) outcomeOf(key predictionlog.Key) *outcome {
	i := sort.Search(len(j.outcomes), func(i int) bool { return j.outcomes[i].key >= key })
	if i == len(j.outcomes) || j.outcomes[i].key != key {
		return nil
	}
	return &j.outcomes[i]
}

// schemaOf returns the schema of a period's release, or nil if it is lost or no longer fits the table.
func (j *joinedLog) schemaOf(p predictionlog.Period) *schemas.Schema {
	return j.schemas.Get(p.Schema, func() *schemas.Schema {
		s, err := j.Schema(p)
		if err != nil || !schemas.NewTerms(j.table.Schema(), s).Related() || !j.sumsAlike(s) {
			return nil
		}
		return s
	})
}
