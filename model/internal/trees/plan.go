package trees

import (
	"math/rand/v2"
	"slices"
)

const (
	// colSampleTenths is the fraction of the inputs, in tenths, that is sampled for each tree
	// level. Without column sampling, the trees that grow concurrently would all choose the same
	// splits.
	colSampleTenths = 7
	// levelHistograms bounds the size of an update, regardless of the number of inputs. One tree
	// level may use at most as many histogram cells as this number of full-size histograms of
	// ordered inputs.
	levelHistograms = 1 << 10
	// maxSplitGradients is the maximum number of gradients per row that are used to choose splits.
	// These are called the split gradients. If there are more classes, the classes are assigned at
	// random to this many groups, and the gradients within each group are summed. This is a sketch
	// as in Iosipoi and Vakhrushev 2022, "SketchBoost". Leaves still have a value for every class.
	maxSplitGradients = 4
	// numBinRanges is the number of ranges into which the bins of an ordered input are divided to
	// detect unused bins. See stride.
	numBinRanges = 8
)

// cells returns the number of cells in an input's histogram. An ordered input with many bins is
// grouped: it has one cell for missing values, one for the lowest bin, which often holds most rows,
// and one for each group of the remaining bins.
func (e *Ensemble) cells(input int) int {
	if in := e.Inputs[input]; !in.Ordered || in.Bins <= e.Bins+1 {
		return 1 + in.Bins
	}
	return 2 + e.Bins
}

func (e *Ensemble) numSampledInputs() int { return (len(e.binnedInputs)*colSampleTenths + 9) / 10 }

// maxCellsByLevel returns, for each tree level, the maximum total number of histogram cells of the
// sampled inputs.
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

// maxSentCells returns the maximum number of histogram cells that are sent for one tree node at the
// given level. Merging cells before sending (see mergeFactor) shortens only the histograms of
// grouped inputs. The worst case is therefore a sample in which the ungrouped inputs take as much
// of the level's cell limit as they can.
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

// countedCells returns the maximum number of histogram cells in a step before any cells are merged.
func (e *Ensemble) countedCells() (n int) {
	for level, room := range e.maxCells {
		n += room * e.splitGradients << level
	}
	return n
}

// stepPlan holds the random choices of one training step. They are derived from the parameters, so
// the nodes and the coordinators compute the same plan.
type stepPlan struct {
	// each level's histograms, widest first; empty if no tree grows at that level
	levels   [][]histogramLayout
	grouping []grouping // indexed by input
	salt     uint64     // salt for the row hashes used in dithering
	groups   []int      // for each output, the index of its group; see maxSplitGradients
}

// histogramLayout locates the histogram cells of one input. The cells are ordered by gradient (see
// maxSplitGradients), then by tree node.
type histogramLayout struct {
	input                 int
	cells, offset         int      // size and position in the local workspace
	merge                 grouping // maps workspace cells to vector cells
	sentCells, sentOffset int      // size and position in the vector
}

// grouping maps bins to histogram cells. Bins 0 and 1 have their own cells. The higher bins are
// combined into groups, with one cell per group. The stride field is the number of bins per group,
// the shift field moves the group boundaries, and the last field is the highest cell.
type grouping struct{ stride, shift, last int }

func (g grouping) cell(bin int) int {
	if bin < 2 {
		return bin
	}
	return min(2+(bin-2+g.shift)/g.stride, g.last)
}

// threshold returns the highest bin that maps to a cell.
func (g grouping) threshold(cell int) int {
	if cell == g.last {
		return MaxBins
	}
	return min(max(1+(cell-1)*g.stride-g.shift, 1), MaxBins)
}

// threshold returns the highest bin of an ordered input that maps to the given cell of the vector.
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

// stride returns the number of bins per histogram cell. A column with few distinct values leaves
// its upper bins empty, so the cells cover only the bin ranges in use. The training state stores
// the number of ranges in use, or 0 if that is not yet known.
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
