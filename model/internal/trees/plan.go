package trees

import (
	"math/rand/v2"
	"slices"

	"choir.example/internal/kernel"
)

const (
	// colSampleTenths is the share of the inputs that is sampled for each tree level, in tenths (7
	// means 70 %). Without this column sampling, trees that grow at the same time would all choose
	// the same splits.
	colSampleTenths = 7
	// levelHistograms limits the size of an update for models with many inputs. The histograms of
	// one tree level may have at most levelHistograms × groupedCells cells in total.
	levelHistograms = 1 << 10
	// maxSplitGradients is the maximum number of gradients per row that are used to choose splits
	// (the split gradients). If the label has more classes than this, the classes are divided at
	// random into this many groups. Each group's gradients are summed, as in Iosipoi and Vakhrushev
	// 2022, "SketchBoost". Leaves still have a value for every class.
	maxSplitGradients = 4
	// numBinRanges is the number of equal ranges into which the bins of an ordered input are
	// divided. Nodes count their rows in each range. If the highest ranges contain no rows, later
	// training steps omit them from the histograms; see paramView.stride.
	numBinRanges = 8
)

// cells returns the number of cells in an input's histogram. Normally there is one cell per bin,
// and one for missing values.
//
// An ordered input with many bins is limited to groupedCells.
func (e *Ensemble) cells(input int) int {
	if in := e.Inputs[input]; !in.Ordered || in.Bins < e.groupedCells() {
		return 1 + in.Bins
	}
	return e.groupedCells()
}

// groupedCells returns the size of a histogram in which bins share cells. Missing values, the tail
// bins and the lowest bin, which often holds most rows, get one cell each. The remaining bins share
// Shape.Bins cells.
func (e *Ensemble) groupedCells() int { return 1 + max(2*e.Tails, 1) + e.Bins }

func (e *Ensemble) numSampledInputs() int { return (len(e.binnedInputs)*colSampleTenths + 9) / 10 }

// maxCellsByLevel returns, for each tree level, how many histogram cells one tree node can have.
// The count covers all inputs that are sampled for that level.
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
		budget := levelHistograms * e.groupedCells() >> level
		room = append(room, min(limit, max(budget, cells[len(cells)-1])))
	}
	return room
}

// maxSentCells returns the maximum number of histogram cells that an update contains for one tree
// node at the given level.
//
// The actual number depends on which inputs a training step samples. The sampled inputs have at
// most e.maxCells[level] cells in total. The cells of some inputs are merged before sending (see
// mergeFactor), which lowers the number. The maximum is therefore reached when as few cells as
// possible are merged.
func (e *Ensemble) maxSentCells(level int) (limit int) {
	var sent []int
	left, grouped := e.maxCells[level], e.groupedCells()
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

// binRangesOffset is the position of the bin range counts in the vector of a step. The vector holds
// these sums, in order:
//
//   - the squared gradients, as a fractional part and an integer part
//   - for each input, the number of rows in each bin range
//   - the gradient and Hessian for each leaf and output
//   - the gradient and Hessian of the calibration rows for each output
//   - the gradient and Hessian for each histogram cell
const binRangesOffset = 2

func (e *Ensemble) leavesOffset() int     { return binRangesOffset + numBinRanges*len(e.Inputs) }
func (e *Ensemble) histogramsOffset() int { return e.leavesOffset() + 2*e.outputs*(1<<e.Depth+1) }

// countedCells returns the maximum number of histogram cells that a client computes in one training
// step. Its update may have fewer cells, because adjacent cells can be merged before sending.
func (e *Ensemble) countedCells() (n int) {
	for level, room := range e.maxCells {
		n += room * e.splitGradients << level
	}
	return n
}

// stepPlan holds the random choices of one training step. The choices are derived from the model's
// parameters, so the nodes and the coordinators compute the same plan.
type stepPlan struct {
	// levels lists the histograms to compute for each tree level, largest first. A level's list is
	// empty if no tree grows at that level in this step.
	levels   [][]histogramLayout
	grouping []grouping // for each input, the mapping from bins to histogram cells
	salt     uint64     // salt for the row hashes that drive stochastic rounding
	// groups assigns each model output to a group. The split search sums the gradients within each
	// group; see maxSplitGradients.
	groups []int
}

// histogramLayout gives the size and position of one input's histograms at one tree level. There is
// one histogram for each tree node and each gradient used to choose splits (see maxSplitGradients).
// The histograms are ordered by gradient, and then by tree node.
type histogramLayout struct {
	input, level          int
	cells, offset         int      // histogram size and position before merging cells
	merge                 grouping // how adjacent cells are merged before they are sent
	sentCells, sentOffset int      // histogram size and position in the update vector
}

// grouping maps bins to histogram cells. Bins 0 and 1, and `tails` bins at each end, have their own
// cells. The other bins are combined into groups of `stride` bins, with one cell per group. `shift`
// moves the boundaries between the groups, and `last` is the index of the highest cell.
type grouping struct{ stride, shift, last, tails int }

func (g grouping) binGroups() kernel.BinGroups {
	return kernel.BinGroups{First: uint16(max(g.tails, 1) + 1), Stride: uint16(g.stride),
		Shift: uint16(g.shift), Tails: uint16(g.tails), Last: uint16(g.last)}
}

// threshold returns the highest bin that maps to a cell.
func (g grouping) threshold(cell int) int {
	single := max(g.tails, 1)
	switch {
	case cell >= g.last-g.tails:
		return MaxBins - (g.last - cell)
	case cell <= single:
		return cell
	}
	return min(single+(cell-single)*g.stride-g.shift, MaxBins-g.tails)
}

// threshold returns the split threshold for a cell of a histogram in the update vector. A cell may
// cover several bins of an ordered input, and the threshold is the highest of those bins.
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
		p.grouping[input] = grouping{stride: stride, shift: below(stride), last: m.cells(input) - 1}
		if m.cells(input) <= m.Inputs[input].Bins {
			p.grouping[input].tails = m.Tails
		}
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
				p.levels[level] = append(p.levels[level],
					histogramLayout{input: order[i], level: level, cells: cells})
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
			h.merge = grouping{stride: 1, last: h.sentCells - 1}
			if h.sentCells < h.cells {
				h.merge.stride, h.merge.shift = m.mergeFactor(level), below(m.mergeFactor(level))
			}
		}
	}
	p.salt = random.Uint64()
	return p
}

// stride returns how many of an input's bins share one histogram cell. The cells cover only the
// bins that are in use, because a column with few distinct values leaves its upper bins empty.
//
// The training state records how many of the input's bin ranges are in use (`reach`), from 1 to
// numBinRanges. The value 0 means that this is not known yet.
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

// binRange returns the index of the bin range that contains bin, for an input with the given number
// of bins.
func binRange(bin, bins int) int { return bin * numBinRanges / (bins + 1) }
