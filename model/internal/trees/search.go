package trees

import (
	"cmp"
	"math"
	"slices"
)

// Weights are sums of Hessians. A row of a numeric label weighs 1, one of a class at most 1/4.
const (
	// minChildHessian is the least weight of each side of a split.
	minChildHessian = 1
	// smoothing is added to the weight of a category before categories are sorted.
	smoothing = 10
	// categoryPenalty is what the best split of categories gains for each of them if the label does
	// not depend on any: (E|z|)² for a normal z, in units of the gradients' variance.
	categoryPenalty = 2 / math.Pi
)

// splitSearch finds the splits of a step.
type splitSearch struct {
	*paramView
	stepPlan
	summedVector
	shrink    float64 // see shrinkage
	minWeight float64 // see minChildWeight
	noise     float64 // the variance of a gradient for each unit of Hessian

	// Of one node and input. Gradients are centred, so that those of all cells add up to 0.
	sums  [maxSplitGradients][]gradSums // by searched gradient, then by cell
	all   sideSums
	order []int
	ratio []float64
}

// sideSums are the sums of each searched gradient over some cells.
type sideSums [maxSplitGradients]gradSums

// bestSplit returns the split of a node that gains most, or none.
func (s *splitSearch) bestSplit(level, place int) (best split) {
	limit := 1e-9 // more than errors of rounding
	for _, h := range s.levels[level] {
		in := s.Inputs[h.input]
		if !s.hasRoom(in) {
			continue
		}
		if !s.load(h, level, place) {
			break
		}
		find := s.bestSubset
		if in.Ordered {
			find = s.bestThreshold
		}
		if found, gain := find(h, limit); gain > limit {
			best, limit = found, gain
		}
	}
	return best
}

// load reads the cells of a node. It reports whether the node is heavy enough to split.
func (s *splitSearch) load(h histogramLayout, level, place int) bool {
	for k := range s.splitGradients {
		at := s.histogramsOffset() + 2*(h.sentOffset+(k<<level+place)*h.sentCells)
		cells := s.summedVector.read(resize(s.sums[k], h.sentCells), at,
			float64(int(fixedPointOne)>>s.units.g),
			s.Objective.hessianUnit()/float64(int(1)<<s.units.h))
		var all gradSums
		for _, c := range cells {
			all = all.plus(c)
		}
		for i, c := range cells {
			if c.h > 0 {
				cells[i].g -= float64(all.g / all.h * c.h)
			}
		}
		s.sums[k], s.all[k] = cells, gradSums{0, all.h}
	}
	return s.weight(&s.all) >= 2*s.minWeight
}

func (s *splitSearch) weight(side *sideSums) (h float64) {
	for _, m := range side[:s.splitGradients] {
		h += m.h
	}
	return h
}

// addCell adds a cell to a side, and reports whether it has rows.
func (s *splitSearch) addCell(side *sideSums, cell int) bool {
	for k := range s.splitGradients {
		side[k] = side[k].plus(s.sums[k][cell])
	}
	return s.hasRows(cell)
}

// hasRows reports whether a cell is known to have rows. Dithered Hessians may all be 0.
func (s *splitSearch) hasRows(cell int) bool {
	for _, cells := range s.sums[:s.splitGradients] {
		if cells[cell] != (gradSums{}) {
			return true
		}
	}
	return false
}

// gain is twice the loss that a split with this left side saves.
func (s *splitSearch) gain(left *sideSums) (gain float64) {
	if w := s.weight(left); w < s.minWeight || s.weight(&s.all)-w < s.minWeight {
		return 0
	}
	for k, l := range left[:s.splitGradients] {
		gain += float64(l.g * l.g * (1/(l.h+s.shrink) + 1/(max(s.all[k].h-l.h, 0)+s.shrink)))
	}
	return gain
}

// rightEighths returns the eighths of a node that are not on the left side.
func (s *splitSearch) rightEighths(left *sideSums) int {
	return min(max(int(shares*(1-s.weight(left)/s.weight(&s.all))), 0), shares-1)
}

// bestThreshold finds the best split of an ordered input if it gains more than limit. Missing
// values try both sides. If the node has none, they go with the majority.
func (s *splitSearch) bestThreshold(h histogramLayout, limit float64) (best split, gain float64) {
	var left, with sideSums
	missing := s.addCell(&with, 0)
	for cell := 1; cell < h.sentCells; cell++ {
		s.addCell(&with, cell)
		if !s.addCell(&left, cell) {
			continue
		}
		for _, side := range []*sideSums{&left, &with} {
			if g := s.gain(side); g > limit {
				limit, best = g, split{input: h.input, rightEighths: s.rightEighths(side),
					threshold: s.stepPlan.threshold(h, cell), missingRight: side == &left}
				best.missingRight = best.missingRight && (missing || best.rightEighths >= shares/2)
			}
			if !missing {
				break
			}
		}
	}
	return best, limit
}

// bestSubset finds the best split of categories if it gains more than limit. It sorts them by their
// step, and tries each place in that order (Fisher 1958). Many categories gain much by chance,
// which is taken off. Those without rows go with the majority.
func (s *splitSearch) bestSubset(h histogramLayout, limit float64) (best split, gain float64) {
	s.ratio = resize(s.ratio, h.cells)
	for _, cells := range s.sums[:s.splitGradients] {
		s.order = s.order[:0]
		for cell, c := range cells {
			if s.hasRows(cell) {
				s.order, s.ratio[cell] = append(s.order, cell), c.g/(c.h+smoothing)
			}
		}
		slices.SortFunc(s.order,
			func(a, b int) int { return cmp.Or(cmp.Compare(s.ratio[a], s.ratio[b]), a-b) })
		var left sideSums
		chance, cut := float64(categoryPenalty*float64(max(len(s.order)-2, 0))*s.noise), 0
		for i, cell := range s.order {
			s.addCell(&left, cell)
			if g := s.gain(&left) - chance; g > limit {
				limit, cut, best = g, i+1, split{input: h.input, rightEighths: s.rightEighths(&left)}
			}
		}
		if cut > 0 {
			best.set = setOf(h.cells, s.order, cut, best.rightEighths >= shares/2)
		}
	}
	return best, limit
}

// setOf returns the words of the cells that go right: those in order from cut on, and perhaps all
// that are not in it.
func setOf(cells int, order []int, cut int, others bool) []float32 {
	right := slices.Repeat([]bool{others}, cells)
	for i, cell := range order {
		right[cell] = i >= cut
	}
	set := make([]float32, setWords(cells-1))
	for cell, r := range right {
		if r {
			set[cell/wordBits] += float32(int(1) << (cell % wordBits))
		}
	}
	return set
}
