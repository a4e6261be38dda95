package trees

import (
	"math"
	"slices"

	"choir.example/internal/argsort"
)

// In the search for splits, the weight of a set of rows is the sum of their Hessians. A row's
// Hessian is 1 in regression, and at most 1/4 per class in classification.
const (
	// minChildHessian is the minimum sum of Hessians on each side of a split.
	minChildHessian = 1
	// smoothing reduces the influence of rare categories on the search for a categorical split. The
	// search sorts the categories by gradientSum / (hessianSum + smoothing).
	smoothing = 10
	// categoryPenalty is subtracted from the gain of a categorical split, once per category. Even a
	// category that is unrelated to the label yields some gain by chance, and the penalty is the
	// average of that gain. In units of the gradient variance, this average is (E|z|)² for a
	// standard normal z.
	categoryPenalty = 2 / math.Pi
)

// splitSearch finds the best splits for tree nodes. It uses the gradient histograms that were
// summed over all updates in one training step.
type splitSearch struct {
	*paramView
	stepPlan
	summedVector
	shrink    float64 // regularisation added to each Hessian sum in the gain; see shrinkage
	minWeight float64 // minimum sum of Hessians on each side of a split
	noise     float64 // gradient variance per unit of Hessian

	// The fields below describe the tree node and input feature that are being examined. `sums`
	// holds their histograms. A model may have several gradients per row, and each gradient that is
	// used to choose splits has its own histogram (see maxSplitGradients). The gradient sums in
	// each histogram are centred, so that they add up to 0.
	sums  [maxSplitGradients][]gradSums
	all   sideSums
	order []int
	ratio []float64
	keys  []uint64 // buffer for sorting
}

// sideSums holds the gradient and Hessian totals for one side of a split. It has one entry for each
// gradient that is used to choose splits (see maxSplitGradients).
type sideSums [maxSplitGradients]gradSums

// bestSplit finds the highest-gain split for a tree node. It returns the zero value if no split has
// a positive gain.
func (s *splitSearch) bestSplit(level, place int) (best split) {
	limit := 1e-9 // minimum gain, chosen to exceed rounding errors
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

// load reads the histogram of one input feature at one tree node from the summed updates. It
// reports whether that tree node has a large enough sum of Hessians to be split.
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
		mean := all.g / all.h
		for i, c := range cells {
			if c.h > 0 {
				cells[i].g -= float64(mean * c.h)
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

// addCell adds a histogram cell's gradient and Hessian sums to the totals for one side of a split.
// It reports whether any row fell into the cell.
func (s *splitSearch) addCell(side *sideSums, cell int) bool {
	for k := range s.splitGradients {
		side[k] = side[k].plus(s.sums[k][cell])
	}
	return s.hasRows(cell)
}

// hasRows reports whether any row fell into a histogram cell, judging by whether the cell has a
// non-zero sum. Checking the Hessian sums is not enough, because stochastic rounding may round all
// of a cell's Hessians to 0.
func (s *splitSearch) hasRows(cell int) bool {
	for _, cells := range s.sums[:s.splitGradients] {
		if cells[cell] != (gradSums{}) {
			return true
		}
	}
	return false
}

// gain returns twice the loss reduction of a split whose left side has the given sums. It returns 0
// if the sum of Hessians on either side is below s.minWeight.
func (s *splitSearch) gain(left *sideSums) (gain float64) {
	if w := s.weight(left); w < s.minWeight || s.weight(&s.all)-w < s.minWeight {
		return 0
	}
	for k, l := range left[:s.splitGradients] {
		gain += float64(l.g * l.g * (1/(l.h+s.shrink) + 1/(max(s.all[k].h-l.h, 0)+s.shrink)))
	}
	return gain
}

// rightEighths returns the fraction of a tree node's Hessian sum that a split sends to the right
// child, in eighths.
func (s *splitSearch) rightEighths(left *sideSums) int {
	return min(max(int(shares*(1-s.weight(left)/s.weight(&s.all))), 0), shares-1)
}

// bestThreshold finds the best split of an ordered input. Only splits with a gain above `limit` are
// considered. It tries sending missing values to each side. If no row in the tree node has a
// missing value, the split sends missing values to the side with the larger sum of Hessians.
func (s *splitSearch) bestThreshold(h histogramLayout, limit float64) (best split, gain float64) {
	if s.splitGradients == 1 && !s.mayExceed(limit) {
		return best, limit
	}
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

// mayExceed reports whether some threshold of an ordered input may have a gain above `limit`, for a
// model with one split gradient. Few inputs beat the best one so far, and this test rejects most of
// the others without a division.
func (s *splitSearch) mayExceed(limit float64) bool {
	// The margin is far above the rounding errors in which this test differs from splitSearch.gain.
	limit *= 1 - 1e-9
	all, shrink, minWeight := s.all[0].h, s.shrink, s.minWeight
	scan := func(side gradSums) bool {
		for _, cell := range s.sums[0][1:] {
			side = side.plus(cell)
			rest := all - side.h
			left, right := side.h+shrink, rest+shrink
			if side.g*side.g*(left+right) > limit*left*right && side.h >= minWeight && rest >= minWeight {
				return true
			}
		}
		return false
	}
	missing := s.sums[0][0]
	return scan(gradSums{}) || missing != gradSums{} && scan(missing)
}

// bestSubset finds the best split of a categorical input feature. It considers only splits with a
// gain above `limit`.
//
// It sorts the categories by the ratio of gradient sum to Hessian sum, and tries each cut point in
// that order (Fisher 1958). Some gain is expected by chance, especially with many categories, so
// that amount is subtracted from each split's gain. Categories without rows go to the side with the
// larger sum of Hessians.
func (s *splitSearch) bestSubset(h histogramLayout, limit float64) (best split, gain float64) {
	s.ratio = resize(s.ratio, h.cells)
	for _, cells := range s.sums[:s.splitGradients] {
		s.order = s.order[:0]
		for cell, c := range cells {
			if s.hasRows(cell) {
				s.order, s.ratio[cell] = append(s.order, cell), c.g/(c.h+smoothing)
			}
		}
		s.keys = argsort.Sort(s.order, s.ratio, s.keys)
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

// setOf returns the bit set of the categories (histogram cells) that a split sends to the right
// child. The categories in order[:cut] go left, and those in order[cut:] go right. Categories that
// are not listed go right if `others` is true.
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
