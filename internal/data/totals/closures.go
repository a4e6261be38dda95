package totals

import (
	"math"
	"slices"
)

// isOpen reports whether a step counts: it is known, and the shop was not closed. Features,
// examples, evaluations and plots all skip the other steps.
func (t *Table) isOpen(step int) bool { return t.isKnown(step) && !t.closed[step-t.first] }

const (
	// A shop that usually has minLines lines in a step does not have none by chance.
	minLines = 10
	// minSales does the same for the number of sales that steady totals imply.
	minSales = 5
	// steadySteps is how many steps with sales show whether totals are steady.
	steadySteps = 42
)

// findClosures marks the steps without a sale that chance cannot explain. `lines` counts the sales
// of each step.
func (t *Table) findClosures(lines []int) {
	t.closed = make([]bool, len(lines))
	t.openSteps = make([]int, len(lines))
	var sold, open int
	for i, n := range lines {
		step := t.first + i
		known := t.isKnown(step)
		t.closed[i] = known && n == 0 && open > 0 && (sold >= minLines*open || t.isSteady(step))
		if known && !t.closed[i] {
			sold += n
			open++
		}
		t.openSteps[i] = open
	}
}

// isSteady reports whether the shop's totals before a step, or its first ones, are too large and
// too regular to be 0 by chance. This needs no unit, so it also works for a file with one total a
// day:
//
//   - A total of n independent sales has a variance of at least its squared mean over n. Differences to
//     the next season measure that variance without the weekly pattern.
//   - Such a total is also at least n times the smallest difference between two totals.
//   - A step with sales is nearly always followed by one in the next season.
func (t *Table) isSteady(step int) bool {
	all := t.all.totals
	end := min(max(all.until(step), steadySteps), len(all))
	values := []float64{0}
	var sum, squares, pairs, chances float64
	for _, p := range all[max(end-steadySteps, 0):end] {
		next := int(p.step) + t.season
		if next > int(all[end-1].step) || !t.isKnown(next) {
			continue
		}
		chances++
		if now, later := float64(p.value), t.shop[next-t.first]; later > 0 {
			values = append(values, now)
			sum += (now + later) / 2
			squares += (now - later) * (now - later) / 2
			pairs++
		}
	}
	const minPairs, minShare = 8, .8
	if pairs < minPairs || pairs < minShare*chances {
		return false
	}
	mean := sum / pairs
	return mean*mean >= minSales*squares/pairs && mean >= minSales*smallestGap(values)
}

// smallestGap sorts the values, and returns the smallest difference between two distinct ones.
func smallestGap(values []float64) float64 {
	slices.Sort(values)
	values = slices.Compact(values)
	gap := math.Inf(1)
	for i := 1; i < len(values); i++ {
		gap = min(gap, values[i]-values[i-1])
	}
	return gap
}
