package trees

import "math"

// maxLeaf bounds the leaf values, so that outputs stay finite whatever Byzantine nodes send.
const maxLeaf = 1 << 10

// shrinkage returns the strength of the regularisation that pulls a tree node's Newton step towards
// its parent's step. The argument is the sum of the Hessians of all rows. Small tables and rare
// labels get less regularisation, so that their weak signal is not lost.
func shrinkage(all float64) float64 { return min(1+math.Sqrt(all), 100) }

// Advance performs one training step. It updates params from the sum of the vectors that Contribute
// returned on all nodes. It tolerates arbitrary values in that sum.
func (e *Ensemble) Advance(params []float32, sum []int64) {
	m, t := e.model(params), summedVector(sum)
	s := &splitSearch{paramView: m, stepPlan: m.plan(), summedVector: t, minWeight: e.minChildWeight()}
	weight := m.fitLeaves(t)
	s.shrink = shrinkage(weight / float64(m.splitGradients))
	s.noise = max(float64(t.at(0)/fixedPointOne)+t.at(1), 0) / max(weight, 1)
	for level := range m.Depth {
		if tree, ok := m.growingTree(level); ok {
			for place := range 1 << level {
				m.splitsOf(tree)[1<<level-1+place] = m.store(s.bestSplit(level, place))
			}
		}
	}
	for input := range m.Inputs {
		for part := wordAt(m.state[reachIndex+input]); part < numBinRanges; part++ {
			if t.at(binRangesOffset+input*numBinRanges+part) > 0 {
				m.state[reachIndex+input] = float32(part + 1)
			}
		}
	}
	if next := m.steps() + 1; next < 1<<wordBits {
		m.state[stepsIndex] = float32(next)
	} else {
		m.state[stepsIndex] = float32(m.Trees)
	}
}

// fitLeaves adds a Newton step to the leaves of the tree that this training step finishes, and
// returns the sum of all Hessians. Each tree node's Newton step is shrunk towards that of its
// parent. The fewer rows a tree node has, the stronger the shrinkage (Agarwal et al. 2022,
// "Hierarchical Shrinkage"). A leaf without rows gets its parent's Newton step.
func (m *paramView) fitLeaves(t summedVector) (weight float64) {
	k, first := m.outputs, 1<<m.Depth
	// Both slices have k entries per tree node, one for each model output.
	sums, steps := make([]gradSums, 2*first*k), make([]float64, 2*first*k)
	t.read(sums[first*k:], m.leavesOffset(), fixedPointOne, m.Objective.hessianUnit())
	for i := first*k - 1; i >= k; i-- {
		left := i + i/k*k
		sums[i] = sums[left].plus(sums[left+k])
	}
	for _, s := range sums[k : 2*k] {
		weight += s.h
	}
	shrink := shrinkage(weight / float64(k))
	for i := k; i < len(sums); i++ {
		// Find the index of the same output in the parent tree node. The root's parent is node 0,
		// which is otherwise unused and holds zeros.
		parent := i/k/2*k + i%k
		steps[i] = steps[parent]
		if sums[i] != sums[parent] {
			steps[i] -= (sums[i].g + float64(steps[parent]*sums[i].h)) / (sums[i].h + shrink)
		}
	}
	held := t.read(make([]gradSums, k), m.histogramsOffset()-2*k, fixedPointOne,
		m.Objective.hessianUnit())
	leaves := m.leavesOf(m.finishingTree())
	for place := range first {
		leaf := steps[(first+place)*k:][:k]
		if c, ok := m.Objective.(calibrator); ok {
			c.calibrate(leaf, steps[k:2*k], held, m.Rate)
		}
		if m.steps() == 0 {
			m.Objective.base(sums[k:2*k], leaf)
		} else {
			m.Objective.step(leaf, m.Rate)
		}
		for i, v := range leaf {
			leaves[place*k+i] = float32(clamp(float64(leaves[place*k+i])+v, maxLeaf))
		}
	}
	return weight
}
