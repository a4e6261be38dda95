package tryout

import (
	"cmp"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/internal/data/timezone"
	"choir.example/simulate/dataset"
)

// One row in so many is for testing. Of the others, one in so many is for validation, as in an
// import on a real node.
const oneIn = 5

// Test says which rows are for testing.
type Test struct {
	Newest bool   `json:"newest"`           // whether they are the newest, and not a random choice
	Column string `json:"column,omitempty"` // the time column, if the schema has one
	// the time from which rows are for testing; empty if each node has its own
	From string `json:"from,omitempty"`
	// rows without a time, which count as older ones
	Timeless int `json:"rows_without_time,omitempty"`
	// nodes that lack test rows or training rows
	Unjudged []string `json:"unjudged_nodes,omitempty"`
}

// split divides the rows of each node into the parts of the data set.
func (f *fleet) split(s *schemas.Schema, holdings []holding, rng *rand.Rand) {
	d := &dataset.Dataset{Schema: s, Tables: s.Tables()}
	f.data = d
	cuts := f.test.cut(s, holdings)
	var all []schemas.Row
	for i, h := range holdings {
		n := node{name: h.name}
		if cuts == nil {
			n.older, n.tested = setAside(s, h.records, rng)
		} else {
			n.older, n.tested = divide(h.records, func(r *record) bool { return r.time >= cuts[i] })
		}
		train, validation := setAside(s, n.older, rng)
		if len(train) == 0 || len(n.tested) == 0 {
			f.test.Unjudged = append(f.test.Unjudged, n.name)
		}
		if len(train) == 0 {
			continue
		}
		n.train, n.validation = place(&d.TrainRows, train), place(&d.ValidationRows, validation)
		n.test = place(&d.TestRows, n.tested)
		place(&all, h.records)
		f.nodes = append(f.nodes, n)
		if len(n.test) > 0 {
			f.judged = append(f.judged, n)
		}
	}
	owned := schemas.NewHoldings(s, all)
	d.ValidationHas, d.TestHas = owned.Before(d.ValidationRows), owned.Before(d.TestRows)
}

// place appends the records' rows to a part, and returns their places in it.
func place(part *[]schemas.Row, records []*record) (places []int) {
	for _, r := range records {
		places, *part = append(places, len(*part)), append(*part, r.row)
	}
	return places
}

func divide(records []*record, takes func(*record) bool) (kept, taken []*record) {
	for _, r := range records {
		if takes(r) {
			taken = append(taken, r)
		} else {
			kept = append(kept, r)
		}
	}
	return kept, taken
}

// setAside takes one record in oneIn at random, with the same share of each class.
func setAside(s *schemas.Schema, records []*record, rng *rand.Rand) (kept, taken []*record) {
	order := slices.Clone(records)
	rng.Shuffle(len(order), func(i, j int) { order[i], order[j] = order[j], order[i] })
	kind, at := s.LabelColumn().Kind, s.LabelPlace()
	if kind == schemas.Boolean || kind == schemas.Category {
		slices.SortStableFunc(order, func(a, b *record) int {
			return cmp.Compare(a.row[at], b.row[at])
		})
	}
	aside := map[*record]bool{}
	for i := 1 + rng.IntN(oneIn-1); i < len(order); i += oneIn { // a single row stays
		aside[order[i]] = true
	}
	return divide(records, func(r *record) bool { return aside[r] })
}

// cut returns for each node the time from which its rows are for testing, or nil if times cannot
// divide the rows. All nodes have the same, so that no node's model learns from the time that it is
// tested on. Only if most nodes' rows lie on one side of it, each gets its own.
func (t *Test) cut(s *schemas.Schema, holdings []holding) (cuts []float64) {
	at := slices.IndexFunc(s.Columns, func(c schemas.Column) bool { return c.Kind == schemas.Time })
	if at < 0 {
		return nil
	}
	t.Column = s.Columns[at].Name
	clock, rows := clockOf(s), 0
	var each [][]float64
	for _, h := range holdings {
		each, rows = append(each, timesOf(h.records)), rows+len(h.records)
	}
	all := slices.Sorted(slices.Values(slices.Concat(each...)))
	if 2*len(all) < rows {
		return nil
	}
	common, spanning, dividing := clock.newest(all), 0, 0
	for _, times := range each {
		own := clock.newest(times)
		cuts = append(cuts, own)
		if !math.IsNaN(own) {
			dividing++
		}
		if len(times) > 0 && times[0] < common && common <= times[len(times)-1] {
			spanning++
		}
	}
	switch {
	case 2*spanning > len(holdings):
		t.From, cuts = clock.format(common), slices.Repeat([]float64{common}, len(holdings))
	case 2*dividing <= len(holdings):
		return nil
	}
	t.Newest, t.Timeless = true, rows-len(all)
	return cuts
}

// timesOf returns the times that records have, in order.
func timesOf(records []*record) (times []float64) {
	for _, r := range records {
		if !math.IsNaN(r.time) {
			times = append(times, r.time)
		}
	}
	slices.Sort(times)
	return times
}

// clock reads times in the zone of a schema.
type clock struct{ zone *time.Location }

func clockOf(s *schemas.Schema) clock {
	zone, err := timezone.Load(cmp.Or(s.Zone(), "UTC"))
	if err != nil { // a valid schema has a known zone
		return clock{time.UTC}
	}
	return clock{zone}
}

// isDate tells seconds since 1970 from a column that counts days or steps.
func isDate(t float64) bool { return math.Abs(t) >= 1e7 && math.Abs(t) < 1e11 }

// day returns the start of a time's day.
func (c clock) day(t float64) float64 {
	if !isDate(t) {
		return t
	}
	y, m, d := time.Unix(int64(t), 0).In(c.zone).Date()
	return float64(time.Date(y, m, d, 0, 0, 0, 0, c.zone).Unix())
}

func (c clock) format(t float64) string {
	switch at := time.Unix(int64(t), 0).In(c.zone); {
	case !isDate(t):
		return strconv.FormatFloat(t, 'f', -1, 64)
	case t == c.day(t):
		return at.Format(time.DateOnly)
	default:
		return at.Format(time.DateTime)
	}
}

// newest returns the time from which about one in oneIn of some sorted times lie, or NaN if there
// is none. Equal times stay on one side, and so do whole days if they can.
func (c clock) newest(times []float64) float64 {
	cut, share := nearestCut(times, c.day)
	if share >= .1 && share <= .3 {
		return cut
	}
	cut, share = nearestCut(times, func(t float64) float64 { return t })
	if share >= .05 && share <= .6 {
		return cut
	}
	return math.NaN()
}

// nearestCut returns the start of the period from which the share of the times is nearest to one in
// oneIn, and that share.
func nearestCut(times []float64, start func(float64) float64) (cut, share float64) {
	for i := 1; i < len(times); i++ {
		from, newer := start(times[i]), float64(len(times)-i)/float64(len(times))
		if from > times[i-1] && (share == 0 || math.Abs(newer-1./oneIn) < math.Abs(share-1./oneIn)) {
			cut, share = from, newer
		}
	}
	return cut, share
}
