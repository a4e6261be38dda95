package trees

import (
	"bytes"
	"slices"
	"sync/atomic"

	"choir.example/internal/encoding/raw"
)

// batchPlan holds the splits of some trees in the form that a bitBatch needs. It lists each
// distinct split once, and groups the splits by input. One table lookup then decides a whole group
// for a row, whether the splits use thresholds or sets.
type batchPlan struct {
	first   int      // the first tree; the plan covers all later finished trees too
	splitOf []uint32 // for each node of each tree, the number of its split
	inputs  []inputSplits
	groups  int // total over all inputs

	codes, sets []float32 // copies of the parameters that the plan depends on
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

// lastPlan holds the most recent plan. It is safe for concurrent use.
type lastPlan struct{ plan atomic.Pointer[batchPlan] }

// get returns the plan for the finished trees, starting at tree `first`. It reuses the previous
// plan if their splits have not changed.
func (l *lastPlan) get(m *paramView, first int) *batchPlan {
	nodes := 1<<m.Depth - 1
	codes := m.splits[first*nodes : m.numFinished()*nodes]
	p := l.plan.Load()
	if p == nil || p.first != first || !sameBits(p.codes, codes) ||
		!sameBits(p.sets, m.sets[:len(p.sets)]) {
		p = m.planBatches(first, codes)
		l.plan.Store(p)
	}
	return p
}

func sameBits(a, b []float32) bool { return bytes.Equal(raw.Bytes(a), raw.Bytes(b)) }

// planBatches returns the plan for the encoded splits of the finished trees from tree `first` on.
func (m *paramView) planBatches(first int, codes []float32) *batchPlan {
	type identity struct {
		code int // the input, the threshold and the side of missing values
		set  string
	}
	p := &batchPlan{first: first, splitOf: make([]uint32, len(codes)),
		codes: slices.Clone(codes), sets: slices.Clone(m.sets[:m.setsEnd(codes)])}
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

// setsEnd returns how many words of the category sets some encoded splits can depend on. It does
// not trust the count in the training state.
func (m *paramView) setsEnd(codes []float32) (end int) {
	for _, code := range codes {
		if code < 0 {
			end = max(end, wordAt(-code)+len(m.decode(code).set))
		}
	}
	return min(end, len(m.sets))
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
