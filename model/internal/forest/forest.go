// Package forest has fixed decision trees that another program has grown: of any depth, with
// float32 thresholds on raw inputs. It checks them, predicts with them and exports them. It does
// not train; package trees grows choir's own.
//
// Each tree leads a row to a leaf, whose values are added to some of the forest's sums. A link
// turns each sum into a logit or a number, and a dense layer makes the outputs of these.
package forest

import (
	"cmp"
	"fmt"
	"slices"

	"choir.example/model/internal/flat"
)

// Limits. Indices are stored as float32, which is exact up to 2^24.
const (
	MaxNodes = 1 << 24
	maxTrees = 1 << 17
	MaxSums  = 1 << 10
	MaxDepth = 1 << 12
	maxSteps = 1 << 24 // of one prediction: splits on the longest paths, or values added
)

// Shape is what an architecture says about a forest.
type Shape struct {
	Inputs, Trees, Nodes, Leaves int
	Width                        int // values in a leaf
	Sums, Outputs                int
	Link                         string // a key of links
}

// Forest is a view of flat parameters. Parameters that are all zero are a valid forest.
type Forest struct {
	Shape
	Roots   []float32 // by tree: its first node
	Targets []float32 // by tree: the first sum that its leaves add to
	// By node: the distance to its left child, or 0 for a leaf. The right child follows the left
	// one. Children come later than parents, so there is no cycle. Nodes may share children.
	Children []float32
	// By node: twice the input that it reads, plus 1 if a missing value (NaN) goes right. For a
	// leaf, its row in Values.
	SplitInputs []float32
	Thresholds  []float32 // by node: greater values go right
	Values      []float32 // Leaves × Width
	Base        []float32 // what the sums start with
	Mix         []float32 // Sums × Outputs
	Shift       []float32 // added to the outputs
}

// Tensors describes the parameters, in the order of Forest's fields.
func (s Shape) Tensors() flat.Layout {
	return flat.Layout{
		{Name: "roots", Shape: []int{s.Trees}},
		{Name: "targets", Shape: []int{s.Trees}},
		{Name: "children", Shape: []int{s.Nodes}},
		{Name: "reads", Shape: []int{s.Nodes}},
		{Name: "thresholds", Shape: []int{s.Nodes}},
		{Name: "values", Shape: []int{s.Leaves, s.Width}},
		{Name: "base", Shape: []int{s.Sums}},
		{Name: "mix", Shape: []int{s.Sums, s.Outputs}},
		{Name: "shift", Shape: []int{s.Outputs}},
	}
}

func (f *Forest) fields() []*[]float32 {
	return []*[]float32{&f.Roots, &f.Targets, &f.Children, &f.SplitInputs, &f.Thresholds, &f.Values,
		&f.Base, &f.Mix, &f.Shift}
}

// Check returns an error for a shape beyond the limits.
func (s Shape) Check() error {
	within := func(what string, n, limit int) error {
		if n < 1 || n > limit {
			return fmt.Errorf("%d %s, want 1 to %d", n, what, limit)
		}
		return nil
	}
	if _, ok := links[s.Link]; !ok {
		return fmt.Errorf("a forest has no activation %.40q", s.Link)
	}
	width := max(s.Width, 1)
	return cmp.Or(within("sums", s.Sums, MaxSums), within("outputs", s.Outputs, MaxSums),
		within("values in a leaf", s.Width, s.Sums), within("nodes", s.Nodes, MaxNodes),
		within("trees", s.Trees, min(maxTrees, maxSteps/width)),
		within("leaves", s.Leaves, min(MaxNodes, 4*MaxNodes/width)))
}

// View returns the forest in params, which are as many as the shape's tensors hold.
func (s Shape) View(params []float32) *Forest {
	f := &Forest{Shape: s}
	for i, t := range s.Tensors() {
		*f.fields()[i], params = params[:t.Len():t.Len()], params[t.Len():]
	}
	return f
}

// Params returns a copy of the forest as flat parameters.
func (f *Forest) Params() (params []float32) {
	for _, field := range f.fields() {
		params = append(params, *field...)
	}
	return params
}

// Depths returns the most splits on a path through each tree. It returns an error if an index is
// out of range, or if a prediction could take too long.
func (f *Forest) Depths() ([]int32, error) {
	below := make([]int32, f.Nodes)
	for i, child := range slices.Backward(f.Children) {
		switch {
		case child == 0 && isIndex(f.SplitInputs[i], f.Leaves):
		case child != 0 && isIndex(child, f.Nodes-i-1) && isIndex(f.SplitInputs[i], 2*f.Inputs):
			below[i] = 1 + max(below[i+int(child)], below[i+int(child)+1])
		default:
			return nil, fmt.Errorf("node %d names a child, an input or a leaf that does not exist", i)
		}
	}
	depths, steps := make([]int32, f.Trees), 0
	for t, root := range f.Roots {
		if !isIndex(root, f.Nodes) || !isIndex(f.Targets[t], f.Sums-f.Width+1) {
			return nil, fmt.Errorf("tree %d names a node or a sum that does not exist", t)
		}
		depths[t] = below[int(root)]
		if steps += int(depths[t]); depths[t] > MaxDepth || steps > maxSteps {
			return nil, fmt.Errorf("the trees are too deep, want at most %d levels each and %d in all",
				MaxDepth, maxSteps)
		}
	}
	return depths, nil
}

// isIndex reports whether v is an integer from 0 to n-1.
func isIndex(v float32, n int) bool {
	return v >= 0 && float64(v) < float64(n) && v == float32(int(v))
}

// AppendDense appends a dense layer to the forest. weights are the forest's outputs × len(bias). It
// does not write to the parameters that the forest views.
func (f *Forest) AppendDense(weights, bias []float32) {
	times := func(row []float32, o int) (sum float64) {
		for k, v := range row {
			sum += float64(v) * float64(weights[k*len(bias)+o])
		}
		return sum
	}
	var mix, shift []float32
	for row := range slices.Chunk(f.Mix, f.Outputs) {
		for o := range bias {
			mix = append(mix, float32(times(row, o)))
		}
	}
	for o, b := range bias {
		shift = append(shift, float32(times(f.Shift, o)+float64(b)))
	}
	f.Mix, f.Shift, f.Outputs = mix, shift, len(bias)
}
