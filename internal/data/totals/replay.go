package totals

import (
	"math/rand/v2"

	"choir.example/internal/data/schemas"
)

// Case is a series at one step.
type Case struct {
	Series *Series
	Step   int
}

// Draw returns up to n distinct cases with the steps `from` to `to`, for which `keep` is true. The
// result depends only on the arguments and the table.
func (t *Table) Draw(n, from, to int, keep func(Case) bool) (cases []Case) {
	from = max(from, t.first, t.from)
	all := uint64(max(to+1-from, 0)) * uint64(len(t.series))
	rng := rand.New(rand.NewPCG(uint64(from), uint64(to)))
	// This is a shuffle of all cases that stores only the moved ones. It gives up if few are kept.
	const maxTries = 50
	moved := map[uint64]uint64{}
	at := func(i uint64) uint64 {
		if j, ok := moved[i]; ok {
			return j
		}
		return i
	}
	for i := uint64(0); i < min(all, uint64(n*maxTries)) && len(cases) < n; i++ {
		j := i + rng.Uint64N(all-i)
		k := at(j)
		moved[j] = at(i)
		c := Case{t.series[k%uint64(len(t.series))], from + int(k/uint64(len(t.series)))}
		if keep(c) {
			cases = append(cases, c)
		}
	}
	return cases
}

// IsForecast reports whether a case has a total, and a forecast at the lead time of its example.
func (r *Recipe) IsForecast(t *Table, c Case) bool {
	return t.isOpen(c.Step) && t.IsActive(c.Series, c.Step-leadOf(c.Series.id, c.Step, r.horizon))
}

// IsValidation reports whether no model trains on a case.
func (t *Table) IsValidation(c Case) bool { return t.splitter(c.Step)(c.Series) }

// Example returns the row of a case, with its features.
func (r *Recipe) Example(t *Table, c Case) schemas.Row {
	row := r.Row(t, c.Series, c.Step)
	r.Fill(t, row)
	return row
}

// Level returns the smoothed forecast in a row's features, and its typical error. Both are NaN if
// the series had not sold.
func (r *Recipe) Level(row schemas.Row) (level, scale float64) {
	return row[r.lead+levelAt], row[r.lead+scaleAt]
}

// ScaleColumn returns the index of the column with the typical error.
func (r *Recipe) ScaleColumn() int { return len(r.schema.Columns) - len(r.columns) + scaleAt }

// Average returns a series' mean over the last seven open steps up to an origin. It is NaN without
// any.
func (r *Recipe) Average(t *Table, s *Series, origin int) float64 { return r.mean(t, s, origin, 7) }

// First returns the first step with a sale, or End if there is none.
func (t *Table) First() int {
	if len(t.all.totals) == 0 {
		return t.End()
	}
	return int(t.all.totals[0].step)
}

// Steps returns the number of steps in that many days. Steps of over a day count as days.
func (t *Table) Steps(days int) int { return days * t.stepsPerDay() }

// IsWhole reports whether all totals of a series are whole numbers. It is false for nil.
func (s *Series) IsWhole() bool { return s != nil && s.whole }
