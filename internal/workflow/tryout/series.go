package tryout

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/internal/eval"
)

// Series describes rows that form numeric time series, such as the daily sales of each item.
type Series struct {
	// Columns lists the columns whose values distinguish the series on a node. It is empty if each
	// node has a single series.
	Columns []string `json:"columns"`
	// number of most recent rows of a series that the baseline averages
	Window int `json:"window"`
}

const (
	// A time series should have only one row per time step. maxRepeatShare is the maximum fraction
	// of rows that may duplicate a time step of their series.
	maxRepeatShare = .02
	// In a time series, a row usually follows another row of its series by exactly one time step.
	// minRegularShare is the minimum fraction of such rows. It is low because shops omit days
	// without sales. Frequent events at random times can also reach this fraction, but a separate
	// check rejects them (see maxRepeatShare).
	minRegularShare = .3
	minSteps        = 8 // minimum number of time steps in a series

	maxKeyColumns    = 3      // maximum number of columns that identify a series
	maxKeyCandidates = 20     // maximum number of columns that are tried as series identifiers
	maxSearchRows    = 20_000 // number of newest rows used to find the columns that identify a series
)

// keyColumn is a candidate column for identifying series. Its values are encoded as integers.
type keyColumn struct {
	name   string
	values []int32 // the column's encoded value for each row
}

// findSeries detects time series in records with a numeric label, and sets each record's series
// number. It returns nil if the records are not time series. A series is identified by its values
// in some key columns. findSeries chooses the fewest key columns that give each series one row per
// time step, at regular intervals.
func (c Config) findSeries(records []*record) *Series {
	if c.Schema.LabelColumn().Kind != schemas.Numeric || areOrderLines(c.Schema, records) {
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

// areOrderLines reports whether the records form groups, most of which lie at a single time.
func areOrderLines(s *schemas.Schema, records []*record) bool {
	later := 0
	for _, r := range records {
		if r.time > r.start {
			later++
		}
	}
	return schemas.GroupIndex(s) >= 0 && 2*later < len(records)
}

// stepsOf returns each record's time step. Each node's distinct times are numbered from 1, and a
// record without a time gets 0. stepsOf returns nil unless most times are a regular interval apart,
// such as a day or a month.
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

// newestRows returns the indices of the newest records, about maxSearchRows of them. It always
// includes the last minSteps time steps of each node.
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

// keyColumns returns the columns whose values repeat often enough to identify time series. The
// result starts with the columns of kind id, key, category or text. Columns that the schema ignores
// come next, and boolean and numeric columns come last.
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
		// Skip a column that cannot be read. Files need not contain the columns that the schema
		// ignores.
		if err == nil {
			consider(name, denseIDs(len(records), func(i int) string { return texts[i] }))
		}
	}
	inSchema(schemas.Boolean, schemas.Numeric)
	return all
}

// denseIDs maps n values to consecutive ids starting at 0. Equal values get the same id.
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

// seriesKey identifies a series by a record's node and its values in the key columns.
type seriesKey [1 + maxKeyColumns]int32

func keyOf(columns []keyColumn, record int) (k seriesKey) {
	for i, c := range columns {
		k[i] = c.values[record]
	}
	return k
}

// seriesSearch searches for the columns that identify time series, using a subset of the records.
type seriesSearch struct {
	steps []int32 // time step of each record
	rows  []int   // indices of the records to use, newest first within each node
}

// best searches for the columns that identify time series. It tries every way of adding exactly
// `more` candidate columns to the columns in `key`, and scores each combination with s.regularity.
// It returns the combination with the highest score, and whether that score reaches
// minRegularShare.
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

// regularity measures how well the columns in `key` divide the rows into time series. It returns
// the fraction of rows whose series also has a row at the next time step. A series should have only
// one row per time step, so the result is 0 if there are too many duplicates.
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

// chooseWindow sets s.Window, the number of recent rows of a series that the baseline averages. The
// `older` argument holds the rows that precede the test rows. chooseWindow holds out the newest
// rows in `older`, and picks the window size that predicts them best.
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

// historiesOf returns the labels of each series in chronological order, indexed by series number.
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

// recentMean returns the mean of the most recent values, or NaN if there are none. `window` is the
// number of values to average.
func recentMean(values []float64, window int) float64 {
	return eval.Mean(values[max(len(values)-window, 0):])
}
