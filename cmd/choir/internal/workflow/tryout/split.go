package tryout

import (
	"cmp"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"time"

	"choir.example/internal/data/holdout"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/series"
	"choir.example/simulate/dataset"
)

// holdoutEvery sets the sizes of the splits. The fraction 1/holdoutEvery of all rows is used for
// testing. The same fraction of the remaining rows is used for validation, as when a real node
// imports data.
const holdoutEvery = holdout.Every

// Split describes how the test rows were chosen.
type Split struct {
	Newest bool   `json:"newest"`           // the test rows are the newest rows, not a random sample
	Column string `json:"column,omitempty"` // the time column, if the schema has one
	// From is the time at which the test rows start. It is empty if each node has its own cutoff.
	From string `json:"from,omitempty"`
	// RowsWithoutTime counts the rows that have no time. They are treated as older than the test
	// rows.
	RowsWithoutTime int `json:"rows_without_time,omitempty"`
	// With history features, GapRows counts the rows that do not train because their labels are
	// unknown when the test rows begin. NoGap is true if there are too few rows to leave them out.
	GapRows int  `json:"gap_rows,omitempty"`
	NoGap   bool `json:"no_gap,omitempty"`
	// ValidationBy is the schema's splitBy if the validation rows are whole periods.
	ValidationBy string `json:"validation_by,omitempty"`
	// SkippedNodes lists the nodes that are not evaluated because they have no test rows or no
	// training rows.
	SkippedNodes []string `json:"unjudged_nodes,omitempty"`
}

// splitRows divides each node's rows into the training, validation and test splits. A group's rows
// share their split, even across nodes. A group is among the newest only if all its rows are.
func (f *fleet) splitRows(s *schemas.Schema, shards []shard, rng *rand.Rand) {
	d := &dataset.Dataset{Schema: s, Tables: s.Tables()}
	f.data = d
	cuts := f.testSplit.timeCutoffs(s, shards)
	if cuts != nil && s.History != nil && !s.History.Totals { // for totals, see capLeads
		shards = f.testSplit.leaveGap(s, shards, cuts)
	}
	var all []schemas.Row
	inTest, inValidation := heldOut{}, validationPeriods(s, shards, cuts)
	if len(inValidation) > 0 {
		f.testSplit.ValidationBy = s.SplitBy
	}
	for i, h := range shards {
		n := node{name: h.name}
		if cuts == nil {
			n.trainVal, n.testRecords = inTest.split(s, h.records, rng)
		} else {
			isNewest := func(r *record) bool { return r.start >= cuts[i] }
			n.trainVal, n.testRecords = partitionRecords(h.records, isNewest)
		}
		train, validation := inValidation.split(s, n.trainVal, rng)
		if len(train) == 0 || len(n.testRecords) == 0 {
			f.testSplit.SkippedNodes = append(f.testSplit.SkippedNodes, n.name)
		}
		if len(train) == 0 {
			continue
		}
		n.train = appendRows(&d.TrainRows, train)
		n.validation = appendRows(&d.ValidationRows, validation)
		n.test = appendRows(&d.TestRows, n.testRecords)
		appendRows(&all, h.records)
		f.nodes = append(f.nodes, n)
		if len(n.test) > 0 {
			f.evaluated = append(f.evaluated, n)
		}
	}
	owned := schemas.NewHoldings(s, all)
	d.ValidationHas, d.TestHas = owned.Before(d.ValidationRows), owned.Before(d.TestRows)
}

// appendRows appends the records' rows to a split and returns their indices in it.
func appendRows(part *[]schemas.Row, records []*record) (places []int) {
	for _, r := range records {
		places, *part = append(places, len(*part)), append(*part, r.row)
	}
	return places
}

func partitionRecords(records []*record, takes func(*record) bool) (kept, taken []*record) {
	for _, r := range records {
		if takes(r) {
			taken = append(taken, r)
		} else {
			kept = append(kept, r)
		}
	}
	return kept, taken
}

// heldOut records whether each group is held out. It has no entry for an undecided group.
type heldOut map[int32]bool

// validationPeriods decides the dated groups as a node's table does. It decides none if the rows
// before the cutoffs, which may be nil, have too few periods to fill both splits.
func validationPeriods(s *schemas.Schema, shards []shard, cuts []float64) heldOut {
	h, periods, filled := heldOut{}, schemas.PeriodsOf(s), map[int]bool{}
	for i, own := range shards {
		for _, r := range own.records {
			split, dated := periods.Split(r.row, false)
			isTest := cuts != nil && r.start >= cuts[i]
			if _, decided := h[r.group]; dated && !decided && !isTest {
				h[r.group], filled[split] = split == schemas.ValidationSplit, true
			}
		}
	}
	if len(filled) < 2 {
		clear(h)
	}
	return h
}

// split randomly holds out the fraction 1/holdoutEvery of the undecided groups, stratified by the
// class of their first rows.
func (h heldOut) split(
	s *schemas.Schema, records []*record, rng *rand.Rand,
) (kept, taken []*record) {
	var order []*record
	for _, r := range records {
		if _, decided := h[r.group]; !decided {
			h[r.group], order = false, append(order, r)
		}
	}
	rng.Shuffle(len(order), func(i, j int) { order[i], order[j] = order[j], order[i] })
	kind, at := s.LabelColumn().Kind, s.LabelPlace()
	if kind == schemas.Boolean || kind == schemas.Category {
		slices.SortStableFunc(order, func(a, b *record) int {
			return cmp.Compare(a.row[at], b.row[at])
		})
	}
	// Start at index 1 or later, so that a node with only one group keeps that group for training.
	for i := 1 + rng.IntN(holdoutEvery-1); i < len(order); i += holdoutEvery {
		h[order[i].group] = true
	}
	return partitionRecords(records, func(r *record) bool { return h[r.group] })
}

// timeCutoffs returns, for each node, the time at which its test rows start. It returns nil if the
// rows cannot be split by time.
//
// Normally all nodes share one cutoff, so that no model trains on rows from the test period.
// However, if most nodes would have all their rows on one side of that cutoff, each node gets its
// own cutoff. For totals, that happens only if all nodes would.
func (t *Split) timeCutoffs(s *schemas.Schema, shards []shard) (cuts []float64) {
	at := slices.IndexFunc(s.Columns, func(c schemas.Column) bool { return c.Kind == schemas.Time })
	if at < 0 {
		return nil
	}
	t.Column = s.Columns[at].Name
	cal, rows := calendarOf(s), 0
	var each [][]float64
	for _, h := range shards {
		each, rows = append(each, startsOf(h.records)), rows+len(h.records)
	}
	all := slices.Sorted(slices.Values(slices.Concat(each...)))
	if 2*len(all) < rows {
		return nil
	}
	common := holdout.Cutoff(all, cal.zone)
	var spanning, dividing int
	for _, times := range each {
		own := holdout.Cutoff(times, cal.zone)
		cuts = append(cuts, own)
		if !math.IsNaN(own) {
			dividing++
		}
		if len(times) > 0 && times[0] < common && common <= times[len(times)-1] {
			spanning++
		}
	}
	switch {
	case 2*spanning > len(shards), spanning > 0 && s.Problem() == schemas.Totals:
		t.From, cuts = cal.format(common), slices.Repeat([]float64{common}, len(shards))
	case 2*dividing <= len(shards):
		return nil
	}
	t.Newest, t.RowsWithoutTime = true, rows-len(all)
	return cuts
}

// timesOf returns the records' times in ascending order, skipping records without a time.
func timesOf(records []*record) []float64 {
	return sortedTimes(records, func(r *record) float64 { return r.time })
}

// startsOf is like timesOf, but gives each record the start of its group.
func startsOf(records []*record) []float64 {
	return sortedTimes(records, func(r *record) float64 { return r.start })
}

func sortedTimes(records []*record, timeOf func(*record) float64) (times []float64) {
	for _, r := range records {
		if t := timeOf(r); !math.IsNaN(t) {
			times = append(times, t)
		}
	}
	slices.Sort(times)
	return times
}

// calendar interprets times in the time zone of a schema.
type calendar struct{ zone *time.Location }

func calendarOf(s *schemas.Schema) calendar { return calendar{series.Zone(s.Zone())} }

// startOfDay returns the start of a time's day.
func (c calendar) startOfDay(t float64) float64 { return series.StartOfDay(t, c.zone) }

func (c calendar) format(t float64) string {
	switch at := time.Unix(int64(t), 0).In(c.zone); {
	case !series.IsDate(t):
		return strconv.FormatFloat(t, 'f', -1, 64)
	case t == c.startOfDay(t):
		return at.Format(time.DateOnly)
	default:
		return at.Format(time.DateTime)
	}
}
