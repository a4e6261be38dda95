package forecast

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"sort"

	"choir.example/internal/data/schemas"
	"choir.example/internal/data/totals"
)

// Intervals and stock are the forecast plus a multiple of its typical error, as in the textbook.
// The multiple is not a normal quantile, but that of the errors which smoothing has made at this
// node.

const (
	// warmUp is the number of steps that smoothing reads before its errors count.
	warmUp = 6
	// With fewer than minPeriods replayed periods, the multiple is the normal quantile.
	minPeriods = 20
	// With fewer than minHistory steps, the stock covers less often than stated.
	minHistory = 21
)

// miss is an error of smoothing at one step.
type miss struct{ said, scale, excess float64 }

// replayPeriods returns the errors of recent periods of one series each, and the periods' length.
// That is `steps`, unless the shop is too young.
func (x *Mix) replayPeriods(steps int) (periods [][]miss, length int) {
	t := x.table
	length = min(steps, (x.origin-t.First()+1-warmUp)/2)
	if length < 1 {
		return nil, steps
	}
	last := x.origin - length
	isActive := func(c totals.Case) bool { return t.IsActive(c.Series, c.Step) }
	const maxMisses = 1 << 17
	n := min(maxCases, maxMisses/length+minPeriods)
	for _, c := range t.Draw(n, max(last+1-t.Memory(), t.First()+warmUp), last, isActive) {
		smoothed := x.recipe.Smooth(t, c.Series, c.Step)
		var period []miss
		for step := c.Step + 1; step <= c.Step+length; step++ {
			said, scale := smoothed.At(step)
			if sold := t.Total(c.Series, step); !math.IsNaN(sold) && scale > 0 {
				period = append(period, miss{said, scale, max(sold, x.model.Schema.LabelColumn().Min) - said})
			}
		}
		if period != nil {
			periods = append(periods, period)
		}
	}
	if len(periods) < minPeriods {
		return nil, steps
	}
	return periods, length
}

// quantile returns the p-quantile of a sorted sample of errors. In a tail that the sample is too
// small to show, it is at least as far out as that of the normal distribution.
func quantile(sorted []float64, p float64) float64 {
	normal := math.Sqrt2 * math.Erfinv(2*p-1)
	n := float64(len(sorted))
	switch {
	case n == 0:
		return normal
	case n*p < 1:
		return min(sorted[0], normal)
	case n*(1-p) < 1:
		return max(sorted[len(sorted)-1], normal)
	}
	return sorted[int(p*n)]
}

// round rounds a quantity if a row's series sells only whole units.
func (x *Mix) round(row schemas.Row, quantity float64) float64 {
	if s, _ := x.recipe.Locate(x.table, row); s.IsWhole() {
		return math.Floor(quantity + .5) // unlike math.Round, this never gives -0
	}
	return quantity
}

// Cover holds the margin of safety for a period.
type Cover struct {
	mix      *Mix
	multiple float64
}

// Cover returns the margin with which a stock lasts that many steps with probability p.
func (x *Mix) Cover(steps int, p float64) Cover {
	periods, length := x.replayPeriods(steps)
	var errors []float64
	for _, period := range periods {
		var excess, variance float64
		for _, m := range period {
			excess += m.excess
			variance += m.scale * m.scale
		}
		errors = append(errors, excess/math.Sqrt(variance))
	}
	slices.Sort(errors)
	// The errors of a series persist, so those of a longer period than the replayed one are larger.
	return Cover{x, quantile(errors, p) * math.Pow(float64(steps)/float64(length), .25)}
}

// Stock returns the stock for one series, given its rows of the period and their mixed values.
func (c Cover) Stock(rows []schemas.Row, values []float64) float64 {
	var expected, variance float64
	for i, row := range rows {
		scale := c.mix.scaleOf(row)
		expected += values[i]
		variance += scale * scale
	}
	return c.mix.round(rows[0], max(expected+c.multiple*math.Sqrt(variance), 0))
}

// Check returns an error if the shop's history is too short to measure the margin. A young item of
// an older shop is no obstacle, because its margin comes from the errors of all items.
func (c Cover) Check() error {
	steps := c.mix.origin + 1 - c.mix.table.First()
	if steps >= minHistory {
		return nil
	}
	return fmt.Errorf("the shop's sales cover only %d steps; with fewer than %d, the stock runs out "+
		"more often than stated", steps, minHistory)
}

// scaleOf returns the typical error of a row.
func (x *Mix) scaleOf(row schemas.Row) float64 {
	if _, scale := x.recipe.Level(row); !math.IsNaN(scale) {
		return scale
	}
	if _, scale, ok := x.typical(row); ok {
		return scale
	}
	return x.unit
}

// dailyMargins holds the multiples for the bounds of one step. The sales of a slow series are
// skewed, so there are groups by forecast over typical error, in ascending order.
type dailyMargins []dailyMargin

type dailyMargin struct{ upTo, low, high float64 }

func (x *Mix) replayDays() (all dailyMargins) {
	low, high := .1, .9
	// This keeps the defaults unless the release has quantiles.
	_, _ = fmt.Sscanf(x.model.Network.Spec().Loss, "window %g %g", &low, &high)
	periods, _ := x.replayPeriods(totals.Horizon(x.model.Schema.History))
	misses := slices.Concat(periods...)
	slices.SortFunc(misses, func(a, b miss) int { return cmp.Compare(a.said/a.scale, b.said/b.scale) })
	const maxGroups, minGroup = 5, 50
	groups := min(max(len(misses)/minGroup, 1), maxGroups)
	for g := range groups {
		var margin dailyMargin
		var errors []float64
		for _, m := range misses[g*len(misses)/groups : (g+1)*len(misses)/groups] {
			errors = append(errors, m.excess/m.scale)
			margin.upTo = m.said / m.scale
		}
		slices.Sort(errors)
		margin.low, margin.high = quantile(errors, low), quantile(errors, high)
		all = append(all, margin)
	}
	return all
}

// Window returns the prediction interval around a row's mixed value. It has the release's
// quantiles, or else covers 80 %.
func (x *Mix) Window(row schemas.Row, value float64) (low, high float64) {
	scale := x.scaleOf(row)
	all := x.daily()
	margin := all[sort.Search(len(all)-1, func(g int) bool { return value <= all[g].upTo*scale })]
	low = x.round(row, value+margin.low*scale)
	high = x.round(row, value+margin.high*scale)
	return x.clamp(low), x.clamp(high)
}
