package forest

import (
	"math"
	"sync"
)

// Predictor computes a forest's outputs. It is safe for concurrent use.
//
// The outcome of a split is hard for the CPU to predict, so the predictor computes the child's
// index without branching. It also advances several trees at once, so that their memory loads
// overlap.
type Predictor struct {
	*Forest
	nodes      []node
	groups     []treeGroup
	link       func(float64) float64
	workspaces sync.Pool // reusable *workspace values, one for each concurrent prediction
}

// node is a tree node that can be traversed without branch instructions. If workspace.keys[key]
// exceeds the threshold, the next node is at index `left+1`. Otherwise it is at index `left`.
//
// In a leaf, `left` points to the leaf itself and `key` is 0. keys[0] never exceeds a threshold, so
// the traversal stays at the leaf. A leaf's `threshold` field holds the offset of its output
// values.
type node struct {
	threshold int32
	key, left uint32
}

// lanes is the number of trees that are walked at once.
const lanes = 8

// treeGroup is a set of trees that the predictor traverses together. If there are too few trees to
// fill the group, the remaining slots repeat the last tree, and their results are ignored.
type treeGroup struct {
	roots   [lanes]uint32
	targets [lanes]uint16
	trees   int32
	depth   int32
}

// workspace is the scratch memory for one prediction.
type workspace struct {
	// `keys` holds the input row, converted to integers that sort in the same order (see SortKey).
	// Entry 0 is always the smallest int32. It is followed by two entries for each input, which
	// normally both hold the input's value.
	//
	// If the input is missing, its first entry is the smallest int32 and its second is the largest.
	// A split reads the first entry to send missing values left, or the second to send them right.
	keys []int32
	sums []float64
}

// NewPredictor validates f and returns a predictor for it. The predictor retains f but does not
// modify it.
func NewPredictor(f *Forest) (*Predictor, error) {
	depths, err := f.Depths()
	if err != nil {
		return nil, err
	}
	p := &Predictor{Forest: f, nodes: make([]node, f.Nodes), link: links[f.Link].apply}
	p.workspaces.New = func() any {
		return &workspace{make([]int32, 1+2*f.Inputs), make([]float64, f.Sums)}
	}
	for i, child := range f.Children {
		p.nodes[i] = node{SortKey(f.Thresholds[i]), 1 + uint32(f.SplitInputs[i]), uint32(i + int(child))}
		if child == 0 {
			p.nodes[i] = node{int32(int(f.SplitInputs[i]) * f.Width), 0, uint32(i)}
		}
	}
	for first := 0; first < f.Trees; first += lanes {
		g := treeGroup{trees: int32(min(lanes, f.Trees-first))}
		for k := range lanes {
			t := min(first+k, f.Trees-1)
			g.roots[k], g.targets[k] = uint32(f.Roots[t]), uint16(f.Targets[t])
			g.depth = max(g.depth, depths[t])
		}
		p.groups = append(p.groups, g)
	}
	return p, nil
}

// SortKey maps float32 values to consecutive integers, preserving their order. Both +0 and -0 map
// to 0.
func SortKey(x float32) int32 {
	bits := int32(math.Float32bits(x))
	sign := bits >> 31
	return (bits&math.MaxInt32 ^ sign) - sign
}

// FromSortKey is the inverse of SortKey.
func FromSortKey(key int32) float32 {
	if key < 0 {
		return -math.Float32frombits(uint32(-key))
	}
	return math.Float32frombits(uint32(key))
}

// Predict writes the outputs of each row of x to out. It sums in float64.
func (p *Predictor) Predict(x, out []float32) {
	s := p.workspaces.Get().(*workspace)
	defer p.workspaces.Put(s)
	for ; len(out) > 0; x, out = x[p.Inputs:], out[p.Outputs:] {
		s.read(x[:p.Inputs])
		for i, b := range p.Base {
			s.sums[i] = float64(b)
		}
		for i := range p.groups {
			g := &p.groups[i]
			at := g.roots
			walk(p.nodes, s.keys, &at, g.depth)
			p.add(s.sums, g, &at)
		}
		p.finish(s.sums, out[:p.Outputs])
	}
}

func (s *workspace) read(row []float32) {
	s.keys[0] = math.MinInt32
	for i, v := range row {
		low, high := SortKey(v), SortKey(v)
		if v != v {
			low, high = math.MinInt32, math.MaxInt32
		}
		s.keys[1+2*i], s.keys[2+2*i] = low, high
	}
}

// walk advances each tree of a group to a leaf. at[k] is the current node of tree k.
func walk(nodes []node, keys []int32, at *[lanes]uint32, depth int32) {
	step := func(k int) (key uint32) {
		n := &nodes[at[k]]
		at[k] = n.left + uint32(uint64(int64(n.threshold)-int64(keys[n.key]))>>63)
		return n.key
	}
	for range depth {
		if step(0)|step(1)|step(2)|step(3)|step(4)|step(5)|step(6)|step(7) == 0 {
			return // Every tree has reached a leaf, because only leaves have a `key` field of 0.
		}
	}
}

// add adds one leaf's values from each tree in g to `sums`, the forest's raw scores. `at` holds the
// leaf that each tree has reached.
func (p *Predictor) add(sums []float64, g *treeGroup, at *[lanes]uint32) {
	nodes, values := p.nodes, p.Values
	switch leaves := at[:g.trees]; {
	case len(sums) == 1:
		var sum float64
		for _, leaf := range leaves {
			sum += float64(values[nodes[leaf].threshold])
		}
		sums[0] += sum
	case p.Width == 1:
		for k, leaf := range leaves {
			sums[g.targets[k]] += float64(values[nodes[leaf].threshold])
		}
	default:
		for k, leaf := range leaves {
			for i, v := range values[nodes[leaf].threshold:][:p.Width] {
				sums[int(g.targets[k])+i] += float64(v)
			}
		}
	}
}

func (p *Predictor) finish(sums []float64, out []float32) {
	for i, sum := range sums {
		sums[i] = p.link(sum)
	}
	if p.Link == MeanLogit {
		meanLogit(sums)
	}
	for o := range out {
		y := float64(p.Shift[o])
		for i, v := range sums {
			y += v * float64(p.Mix[i*len(out)+o])
		}
		out[o] = float32(y)
	}
}
