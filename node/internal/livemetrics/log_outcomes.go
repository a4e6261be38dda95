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

// outcome is what a table knows about the key of a logged prediction.
type outcome struct {
	key       predictionlog.Key
	predicted int64 // Unix time
	// arrived is when the final label was last stored, or 0 while the prediction is open. A
	// correction does not change firstArrived.
	arrived, firstArrived int64
	label                 float64 // in the table's schema
	period, block         int32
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
}

// blockArrivals caches the latest arrival in each block. Older blocks have no outcomes.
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
			j.outcomes = append(j.outcomes, outcome{key: e.Key, predicted: e.At, period: int32(i)})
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
	if !j.table.Schema().Keyed() { // the log has only forecasts of another release
		return nil
	}
	own := *j.table.Schema()
	own.SplitBy = rows.DatedSchema().SplitBy
	groups, clusters := schemas.NewGroupCounter(&own), schemas.NewClusterCounter(&own)
	keys, label, next := schemas.NewKeys(&own), own.LabelPlace(), map[store.BlockVersion]int64{}
	if known.from != nil && known.from.Err() != nil {
		known.latest = nil
	}
	var batch store.Batch
	for block := range j.table.Blocks() {
		version := j.table.Version(block)
		latest, seen := known.latest[version]
		next[version] = latest
		if seen && latest < oldest {
			continue
		}
		if err := cmp.Or(j.pause(), j.table.Read(block, &batch)); err != nil {
			return err
		}
		for i := range batch.Meta {
			m, row := &batch.Meta[i], batch.Row(i)
			arrived := max(m.Arrived, m.Matured)
			latest = max(latest, arrived)
			if arrived < oldest {
				continue
			}
			key, _ := predictionlog.KeyOf(keys, row)
			if o := j.outcomeOf(key); o != nil && arrived >= o.predicted {
				*o = outcome{key, o.predicted, arrived, examples.ArrivalOf(m), row[label], o.period,
					int32(block), int32(groups.Add(row)), int32(clusters.Add(row)), m.Part == store.Held}
				j.cover(o.label)
			}
		}
		next[version] = latest
	}
	*known = blockArrivals{j.table, next}
	return nil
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
