package trees

import "choir.example/internal/encoding/raw"

// batchPlan holds the splits of some trees in the form that a bitBatch needs. It lists each
// distinct split once, and groups the splits by input. One table lookup then decides a whole group
// for a row, whether the splits use thresholds or sets.
type batchPlan struct {
	first   int      // the first tree; the plan covers all later finished trees too
	splitOf []uint32 // for each node of each tree, the number of its split
	inputs  []inputSplits
	groups  int // total over all inputs
}

// inputSplits holds the splits on one input.
type inputSplits struct {
	input  int
	groups []splitGroup
}

// splitGroup holds up to groupSplits splits with consecutive numbers.
type splitGroup struct {
	start, size int
	right       []uint64 // bit k of right[bin] is set if split start+k sends the bin right
}

const groupSplits = 64

// planBatches returns the plan for the finished trees, starting at tree `first`.
func (m *paramView) planBatches(first int) *batchPlan {
	type identity struct {
		code int // the input, the threshold and the side of missing values
		set  string
	}
	nodes := 1<<m.Depth - 1
	codes := m.splits[first*nodes : m.numFinished()*nodes]
	p := &batchPlan{first: first, splitOf: make([]uint32, len(codes))}
	byInput := make([][]splitGroup, len(m.Inputs))
	numbers := map[identity]uint32{}
	for node, code := range codes {
		s := m.decode(code)
		id := identity{s.input<<inputShift | s.threshold, string(raw.Bytes(s.set))}
		if s.missingRight {
			id.code |= missingBit
		}
		number, known := numbers[id]
		if !known {
			number = p.add(&byInput[s.input], &s, m.Inputs[s.input].Bins)
			numbers[id] = number
		}
		p.splitOf[node] = number
	}
	for input, groups := range byInput {
		for _, g := range groups {
			for bin := 0; bin < len(g.right); bin += 64 {
				(*bitMatrix)(g.right[bin:]).transpose()
			}
		}
		if groups != nil {
			p.inputs = append(p.inputs, inputSplits{input, groups})
		}
	}
	return p
}

// add appends a split to its input's groups, and returns its number. It stores the split's bins as
// one row of each bitMatrix in the group's table, which must be transposed at the end.
func (p *batchPlan) add(groups *[]splitGroup, s *split, bins int) uint32 {
	words := bins/64 + 1
	if n := len(*groups); n == 0 || (*groups)[n-1].size == groupSplits {
		*groups = append(*groups,
			splitGroup{start: groupSplits * p.groups, right: make([]uint64, 64*words)})
		p.groups++
	}
	g := &(*groups)[len(*groups)-1]
	for w := range words {
		g.right[64*w+g.size] = s.rightBins(64 * w)
	}
	g.size++
	return uint32(g.start + g.size - 1)
}

// rightBins returns the bit set of the 64 bins, starting at `from`, that go right.
func (s *split) rightBins(from int) (bins uint64) {
	if s.threshold > 0 {
		bins = ^uint64(0) << max(s.threshold+1-from, 0)
	}
	if s.missingRight && from == 0 {
		bins |= 1
	}
	for k := from / wordBits; k < len(s.set) && k*wordBits < from+64; k++ {
		at := k*wordBits - from
		bins |= uint64(wordAt(s.set[k])) << max(at, 0) >> max(-at, 0)
	}
	return bins
}
