package tryout

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/internal/eval"
)

// Series says that the rows are series of a number, such as the sales of each item, day by day.
type Series struct {
	// the columns that tell the series of one shop apart; none if each shop has one
	Columns []string `json:"columns"`
	Window  int      `json:"window"` // how many of a series' last rows give its recent mean
}

const (
	// A series has one row at a time, but for this share of repeated ones.
	maxRepeatShare = .02
	// At least this share of its rows follow a row at the step before. Shops leave out days without
	// sales. Events that reach it by chance have far more repeats.
	minRegularShare = .3
	minSteps        = 8 // fewer times are no series

	maxKeyColumns    = 3      // that tell series apart
	maxKeyCandidates = 20     // columns among which those are sought
	maxSearchRows    = 20_000 // the newest, in which they are sought
)

// keyColumn is a column that may tell series apart. It numbers its values.
type keyColumn struct {
	name   string
	values []int32 // by record
}

// findSeries numbers the series of records with a numeric label. It returns nil if they are none.
// It takes the fewest columns within which rows come one at a time and at regular steps.
func (c Config) findSeries(records []*record) *Series {
	if c.Schema.LabelColumn().Kind != schemas.Numeric {
		return nil
	}
	steps := stepsOf(records)
	if steps == nil {
		return nil
	}
	holders := keyColumn{values: denseIDs(len(records),
		func(i int) string { return records[i].nodeKey })}
	search := seriesSearch{steps: steps, rows: newestRows(records, steps)}
	key, found := search.best([]keyColumn{holders}, nil, 0)
	if !found {
		candidates := c.keyColumns(records)
		for size := 1; !found && size <= maxKeyColumns; size++ {
			key, found = search.best([]keyColumn{holders}, candidates, size)
		}
	}
	if !found {
		return nil
	}
	all := denseIDs(len(records), func(i int) seriesKey { return keyOf(key, i) })
	for i, r := range records {
		r.series = 1 + int(all[i])
	}
	s := &Series{Columns: []string{}}
	for _, column := range key[1:] {
		s.Columns = append(s.Columns, column.name)
	}
	return s
}

// stepsOf numbers the times of each holder from 1, and returns the number of each record, or 0. It
// returns nil unless most times are a regular step apart, such as a day or a month.
func stepsOf(records []*record) []int32 {
	times := map[string][]float64{}
	var gaps []float64
	longest := 0
	for _, held := range groupBy(records, func(r *record) string { return r.nodeKey }) {
		own := slices.Compact(timesOf(held))
		times[held[0].nodeKey], longest = own, max(longest, len(own))
		for i := 1; i < len(own); i++ {
			gaps = append(gaps, own[i]-own[i-1])
		}
	}
	if longest < minSteps {
		return nil
	}
	typical := eval.UpperQuantile(gaps, .5)
	irregular := func(gap float64) bool { return math.Abs(gap-typical) > .1*typical }
	if all := len(gaps); 2*len(slices.DeleteFunc(gaps, irregular)) < all {
		return nil
	}
	steps := make([]int32, len(records))
	for i, r := range records {
		if at, has := slices.BinarySearch(times[r.nodeKey], r.time); has {
			steps[i] = int32(at) + 1
		}
	}
	return steps
}

// newestRows returns the places of the newest maxSearchRows records, and of all in their holder's
// last minSteps steps.
func newestRows(records []*record, steps []int32) (rows []int) {
	last := map[string]int32{}
	for i, r := range records {
		if steps[i] > 0 {
			rows, last[r.nodeKey] = append(rows, i), max(last[r.nodeKey], steps[i])
		}
	}
	age := func(i int) int32 { return last[records[i].nodeKey] - steps[i] }
	slices.SortStableFunc(rows, func(a, b int) int { return cmp.Compare(age(a), age(b)) })
	oldest := max(age(rows[min(len(rows), maxSearchRows)-1]), minSteps)
	return slices.DeleteFunc(rows, func(i int) bool { return age(i) > oldest })
}

// keyColumns returns the columns whose values repeat enough to name series. Names and ids come
// before those that the schema ignores, and these before numbers.
func (c Config) keyColumns(records []*record) (all []keyColumn) {
	consider := func(name string, values []int32) {
		if distinct := int(slices.Max(values)) + 1; distinct > 1 && 3*distinct <= len(records) {
			all = append(all, keyColumn{name, values})
		}
	}
	inSchema := func(kinds ...schemas.Kind) {
		for _, column := range c.Schema.Columns {
			if slices.Contains(kinds, column.Kind) && column.Part == "" &&
				column.Name != c.Schema.Label && len(all) < maxKeyCandidates {
				from, to := c.Schema.Place(column.Name)
				consider(column.Name, denseIDs(len(records), func(i int) string {
					return fmt.Sprint([]float64(records[i].row[from:to]))
				}))
			}
		}
	}
	inSchema(schemas.ID, schemas.Key, schemas.Category, schemas.Text)
	for _, name := range c.Schema.Ignore[:min(len(c.Schema.Ignore), maxKeyCandidates-len(all))] {
		texts, err := c.readColumn(name, records)
		if err == nil { // a file need not have an ignored column
			consider(name, denseIDs(len(records), func(i int) string { return texts[i] }))
		}
	}
	inSchema(schemas.Boolean, schemas.Numeric)
	return all
}

// denseIDs numbers n values from 0, equal ones alike.
func denseIDs[V comparable](n int, value func(int) V) []int32 {
	all, numbers := make([]int32, n), map[V]int32{}
	for i := range n {
		v := value(i)
		number, known := numbers[v]
		if !known {
			number = int32(len(numbers))
			numbers[v] = number
		}
		all[i] = number
	}
	return all
}

// seriesKey has a record's holder, and its values in the columns of a key.
type seriesKey [1 + maxKeyColumns]int32

func keyOf(columns []keyColumn, record int) (k seriesKey) {
	for i, c := range columns {
		k[i] = c.values[record]
	}
	return k
}

// seriesSearch tries keys on some records.
type seriesSearch struct {
	steps []int32 // by record
	rows  []int   // the records to try them on, the newest of each holder first
}

// best returns a key with so many more candidates: the one that gives the most regular series.
func (s seriesSearch) best(key, candidates []keyColumn, more int) (best []keyColumn, found bool) {
	highest := 0.0
	var extend func(key, candidates []keyColumn, more int)
	extend = func(key, candidates []keyColumn, more int) {
		if more > 0 {
			for i, c := range candidates {
				extend(append(slices.Clip(key), c), candidates[i+1:], more-1)
			}
			return
		}
		if regular := s.regularity(key); regular > highest {
			best, highest = key, regular
		}
	}
	extend(key, candidates, more)
	return best, highest >= minRegularShare
}

// regularity returns the share of the rows whose series has a row at the next step. It is 0 if too
// many repeat a step.
func (s seriesSearch) regularity(key []keyColumn) float64 {
	reached := map[seriesKey]int32{}
	repeats, regular, rows := 0.0, 0.0, float64(len(s.rows))
	for _, i := range s.rows {
		k := keyOf(key, i)
		switch reached[k] - s.steps[i] {
		case 0:
			repeats++
		case 1:
			regular++
		}
		if repeats > maxRepeatShare*rows {
			return 0
		}
		reached[k] = s.steps[i]
	}
	return regular / rows
}

// chooseWindow chooses the window on the older rows. It takes the one whose means would have
// predicted the newest of those best.
func (s *Series) chooseWindow(schema *schemas.Schema, older []*record) {
	histories, lowest := historiesOf(schema, older), math.Inf(1)
	for _, window := range []int{7, 14, 28, 56} {
		squares := 0.0
		for _, h := range histories {
			cut := len(h) - len(h)/(holdoutEvery-1)
			mean := recentMean(h[:cut], window)
			for _, v := range h[cut:] {
				squares += (v - mean) * (v - mean)
			}
		}
		if squares < lowest {
			s.Window, lowest = window, squares
		}
	}
}

// historiesOf returns the labels of each series in the order of time, by the series' number.
func historiesOf(s *schemas.Schema, records []*record) [][]float64 {
	var all [][]float64
	label := s.LabelPlace()
	byTime := func(a, b *record) int { return cmp.Compare(a.time, b.time) }
	for _, r := range slices.SortedStableFunc(slices.Values(records), byTime) {
		for len(all) <= r.series {
			all = append(all, nil)
		}
		all[r.series] = append(all[r.series], r.row[label])
	}
	return all
}

// recentMean returns the mean of the last values, or NaN if there are none.
func recentMean(values []float64, window int) float64 {
	return eval.Mean(values[max(len(values)-window, 0):])
}
