package trees

import (
	"math/rand/v2"
	"slices"
)

const (
	// drawnTenths is the share of the inputs that a level compares. Without it, the trees in the
	// pipeline would all choose the same splits.
	drawnTenths = 7
	// levelHistograms bounds an update for any number of inputs: the nodes of a level have together as
	// many cells as this number of ordered inputs.
	levelHistograms = 1 << 10
	// maxSearched bounds the gradients that splits are chosen by. More classes are drawn into so many
	// groups, a sketch as in Iosipoi and Vakhrushev 2022, "SketchBoost". Leaves have all classes.
	maxSearched = 4
	// marks is the number of parts into which the bins of an ordered input fall, see stride.
	marks = 8
)

// cells is the length of an input's histogram. An ordered input has a cell for missing values, one
// for its lowest bin, which often holds most rows, and others for groups of bins.
func (e *Ensemble) cells(input int) int {
	if in := e.Inputs[input]; !in.Ordered || in.Bins <= e.Bins+1 {
		return 1 + in.Bins
	}
	return 2 + e.Bins
}

func (e *Ensemble) drawn() int { return (len(e.read)*drawnTenths + 9) / 10 }

// rooms returns for each level the most cells that the drawn inputs have together.
func (e *Ensemble) rooms() (room []int) {
	var cells []int
	for _, input := range e.read {
		cells = append(cells, e.cells(input))
	}
	slices.Sort(cells)
	most := 0
	for _, n := range cells[len(cells)-e.drawn():] {
		most += n
	}
	for level := range e.Depth {
		room = append(room, min(most, max(levelHistograms*(2+e.Bins)>>level, cells[len(cells)-1])))
	}
	return room
}

// sentRoom is the most cells of a node's histograms in a vector. Merging shortens only those of
// grouped inputs, so it is reached if the others fill the room first.
func (e *Ensemble) sentRoom(level int) (most int) {
	var sent []int
	left, grouped := e.room[level], 2+e.Bins
	merged := grouped
	for _, input := range e.read {
		n := e.sent(input, level)
		sent = append(sent, n)
		if n == e.cells(input) {
			left = max(left-n, 0)
		} else {
			merged = n
		}
	}
	slices.Sort(sent)
	for _, n := range sent[len(sent)-e.drawn():] {
		most += n
	}
	return min(most, e.room[level]-left*(grouped-merged)/grouped)
}

// A step's sums are, in order: the squared gradients, their fractions and whole parts apart; for
// each input, the rows whose bins lie in each part; gradient and Hessian for each leaf and output;
// both for each output of the calibration rows; and both for each cell of the histograms.
const atParts = 2

func (e *Ensemble) atLeaves() int     { return atParts + marks*len(e.Inputs) }
func (e *Ensemble) atHistograms() int { return e.atLeaves() + 2*e.outputs*(1<<e.Depth+1) }

// countedCells is the most cells in the histograms of a step before any are merged.
func (e *Ensemble) countedCells() (n int) {
	for level, room := range e.room {
		n += room * e.searched << level
	}
	return n
}

// plan is what a step draws. It follows from the parameters, so nodes and the server have the same.
type plan struct {
	levels   [][]histogram // the widest first; empty for a level at which no tree grows
	grouping []grouping    // by input
	salt     uint64        // of the rows' dither
	groups   []int         // for each output, the searched gradient that it adds to
}

// histogram is the place of an input's cells: for each searched gradient, node after node.
type histogram struct {
	input     int
	cells, at int      // while a node counts
	merge     grouping // of those cells into the ones of a vector
	sent, to  int      // in a vector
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
func (p *plan) threshold(h histogram, cell int) int {
	return p.grouping[h.input].threshold(min(h.merge.threshold(cell), h.cells-1))
}

func (m *model) plan() plan {
	random := rand.NewPCG(uint64(word(m.state[atSeed])), uint64(m.steps()))
	below := func(n int) int { return int(random.Uint64() >> 32 * uint64(n) >> 32) }
	p := plan{levels: make([][]histogram, m.Depth), grouping: make([]grouping, len(m.Inputs)),
		groups: make([]int, m.outputs)}
	for _, input := range m.read {
		stride := m.stride(input)
		p.grouping[input] = grouping{stride, below(stride), m.cells(input) - 1}
	}
	for k := range p.groups {
		p.groups[k] = k % m.searched
		other := below(k + 1)
		if m.outputs > m.searched {
			p.groups[k], p.groups[other] = p.groups[other], p.groups[k]
		}
	}
	order, at, to := slices.Clone(m.read), 0, 0
	for level, room := range m.room {
		if _, ok := m.growing(level); !ok {
			continue
		}
		for i := range m.drawn() {
			other := i + below(len(order)-i)
			order[i], order[other] = order[other], order[i]
			if cells := m.cells(order[i]); cells <= room {
				p.levels[level] = append(p.levels[level], histogram{input: order[i], cells: cells})
				room -= cells
			}
		}
		slices.SortStableFunc(p.levels[level], func(a, b histogram) int { return b.cells - a.cells })
		for i := range p.levels[level] {
			h := &p.levels[level][i]
			h.sent = m.sent(h.input, level)
			h.at, at = at, at+h.cells*m.searched<<level
			h.to, to = to, to+h.sent*m.searched<<level
			h.merge = grouping{1, 0, h.sent - 1}
			if h.sent < h.cells {
				h.merge.stride, h.merge.shift = m.merged(level), below(m.merged(level))
			}
		}
	}
	p.salt = random.Uint64()
	return p
}

// stride is the number of bins in a cell. A column with few different values leaves its upper bins
// empty. The state has the number of parts that rows have reached, or 0 if that is not known yet.
func (m *model) stride(input int) int {
	in, reach := m.Inputs[input], word(m.state[atReach+input])
	if m.cells(input) > in.Bins {
		return 1
	}
	if reach < 1 || reach > marks {
		reach = marks
	}
	return max((reach*in.Bins/marks+m.Bins-1)/m.Bins, 1)
}

// part is the part of an input's bins that a bin lies in.
func part(bin, bins int) int { return bin * marks / (bins + 1) }
