package trees

import (
	"math/rand/v2"
	"slices"
)

const (
	// colSampleTenths is the share of the inputs that a level compares. Without it, the trees in the
	// pipeline would all choose the same splits.
	colSampleTenths = 7
	// levelHistograms bounds an update for any number of inputs: the nodes of a level have together as
	// many cells as this number of ordered inputs.
	levelHistograms = 1 << 10
	// maxSplitGradients bounds the gradients that splits are chosen by. More classes are drawn into so
	// many groups, a sketch as in Iosipoi and Vakhrushev 2022, "SketchBoost". Leaves have all classes.
	maxSplitGradients = 4
	// numBinRanges is the number of parts into which the bins of an ordered input fall, see stride.
	numBinRanges = 8
)

// cells is the length of an input's histogram. An ordered input has a cell for missing values, one
// for its lowest bin, which often holds most rows, and others for groups of bins.
func (e *Ensemble) cells(input int) int {
	if in := e.Inputs[input]; !in.Ordered || in.Bins <= e.Bins+1 {
		return 1 + in.Bins
	}
	return 2 + e.Bins
}

func (e *Ensemble) numSampledInputs() int { return (len(e.binnedInputs)*colSampleTenths + 9) / 10 }

// maxCellsByLevel returns for each level the most cells that the drawn inputs have together.
func (e *Ensemble) maxCellsByLevel() (room []int) {
	var cells []int
	for _, input := range e.binnedInputs {
		cells = append(cells, e.cells(input))
	}
	slices.Sort(cells)
	limit := 0
	for _, n := range cells[len(cells)-e.numSampledInputs():] {
		limit += n
	}
	for level := range e.Depth {
		room = append(room, min(limit, max(levelHistograms*(2+e.Bins)>>level, cells[len(cells)-1])))
	}
	return room
}

// maxSentCells is the most cells of a node's histograms in a vector. Merging shortens only those of
// grouped inputs, so it is reached if the others fill the room first.
func (e *Ensemble) maxSentCells(level int) (limit int) {
	var sent []int
	left, grouped := e.maxCells[level], 2+e.Bins
	merged := grouped
	for _, input := range e.binnedInputs {
		n := e.sentCells(input, level)
		sent = append(sent, n)
		if n == e.cells(input) {
			left = max(left-n, 0)
		} else {
			merged = n
		}
	}
	slices.Sort(sent)
	for _, n := range sent[len(sent)-e.numSampledInputs():] {
		limit += n
	}
	return min(limit, e.maxCells[level]-left*(grouped-merged)/grouped)
}

// A step's sums are, in order: the squared gradients, their fractions and whole parts apart; for
// each input, the rows whose bins lie in each part; gradient and Hessian for each leaf and output;
// both for each output of the calibration rows; and both for each cell of the histograms.
const binRangesOffset = 2

func (e *Ensemble) leavesOffset() int     { return binRangesOffset + numBinRanges*len(e.Inputs) }
func (e *Ensemble) histogramsOffset() int { return e.leavesOffset() + 2*e.outputs*(1<<e.Depth+1) }

// countedCells is the most cells in the histograms of a step before any are merged.
func (e *Ensemble) countedCells() (n int) {
	for level, room := range e.maxCells {
		n += room * e.splitGradients << level
	}
	return n
}

// stepPlan is what a step draws. It follows from the parameters, so nodes and the server have the
// same.
type stepPlan struct {
	levels   [][]histogramLayout // the widest first; empty for a level at which no tree grows
	grouping []grouping          // by input
	salt     uint64              // of the rows' dither
	groups   []int               // for each output, the searched gradient that it adds to
}

// histogramLayout is the place of an input's cells: for each searched gradient, node after node.
type histogramLayout struct {
	input                 int
	cells, offset         int      // while a node counts
	merge                 grouping // of those cells into the ones of a vector
	sentCells, sentOffset int      // in a vector
}

// grouping puts bins into cells: from bin 2 on, stride at a time, after a shift.
type grouping struct{ stride, shift, last int }

func (g grouping) cell(bin int) int {
	if bin < 2 {
		return bin
	}
	return min(2+(bin-2+g.shift)/g.stride, g.last)
}

// threshold is the highest bin of a cell.
func (g grouping) threshold(cell int) int {
	if cell == g.last {
		return MaxBins
	}
	return min(max(1+(cell-1)*g.stride-g.shift, 1), MaxBins)
}

// threshold is the highest bin of a cell that a vector has of an ordered input.
func (p *stepPlan) threshold(h histogramLayout, cell int) int {
	return p.grouping[h.input].threshold(min(h.merge.threshold(cell), h.cells-1))
}

func (m *paramView) plan() stepPlan {
	random := rand.NewPCG(uint64(wordAt(m.state[seedIndex])), uint64(m.steps()))
	below := func(n int) int { return int(random.Uint64() >> 32 * uint64(n) >> 32) }
	p := stepPlan{levels: make([][]histogramLayout, m.Depth), grouping: make([]grouping,
		len(m.Inputs)),
		groups: make([]int, m.outputs)}
	for _, input := range m.binnedInputs {
		stride := m.stride(input)
		p.grouping[input] = grouping{stride, below(stride), m.cells(input) - 1}
	}
	for k := range p.groups {
		p.groups[k] = k % m.splitGradients
		other := below(k + 1)
		if m.outputs > m.splitGradients {
			p.groups[k], p.groups[other] = p.groups[other], p.groups[k]
		}
	}
	order, at, to := slices.Clone(m.binnedInputs), 0, 0
	for level, room := range m.maxCells {
		if _, ok := m.growingTree(level); !ok {
			continue
		}
		for i := range m.numSampledInputs() {
			other := i + below(len(order)-i)
			order[i], order[other] = order[other], order[i]
			if cells := m.cells(order[i]); cells <= room {
				p.levels[level] = append(p.levels[level], histogramLayout{input: order[i], cells: cells})
				room -= cells
			}
		}
		slices.SortStableFunc(p.levels[level],
			func(a, b histogramLayout) int { return b.cells - a.cells })
		for i := range p.levels[level] {
			h := &p.levels[level][i]
			h.sentCells = m.sentCells(h.input, level)
			h.offset, at = at, at+h.cells*m.splitGradients<<level
			h.sentOffset, to = to, to+h.sentCells*m.splitGradients<<level
			h.merge = grouping{1, 0, h.sentCells - 1}
			if h.sentCells < h.cells {
				h.merge.stride, h.merge.shift = m.mergeFactor(level), below(m.mergeFactor(level))
			}
		}
	}
	p.salt = random.Uint64()
	return p
}

// stride is the number of bins in a cell. A column with few different values leaves its upper bins
// empty. The state has the number of parts that rows have reached, or 0 if that is not known yet.
func (m *paramView) stride(input int) int {
	in, reach := m.Inputs[input], wordAt(m.state[reachIndex+input])
	if m.cells(input) > in.Bins {
		return 1
	}
	if reach < 1 || reach > numBinRanges {
		reach = numBinRanges
	}
	return max((reach*in.Bins/numBinRanges+m.Bins-1)/m.Bins, 1)
}

// binRange is the part of an input's bins that a bin lies in.
func binRange(bin, bins int) int { return bin * numBinRanges / (bins + 1) }
