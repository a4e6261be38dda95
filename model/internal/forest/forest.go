// Package forest represents imported tree ensembles, such as XGBoost or scikit-learn models. The
// trees may have any depth and use float32 thresholds on raw inputs. The package validates a
// Forest, evaluates it with a Predictor and exports it to ONNX. It does not train; see package
// trees for federated training.
//
// Each tree routes a row to a leaf, whose values are added to one or more of the forest's sums (its
// raw scores). A link function converts each sum to a logit or a regression value, and a final
// dense layer computes the outputs from those values.
package forest

import (
	"cmp"
	"fmt"
	"slices"

	"choir.example/model/internal/flat"
)

// Limits on the size of a forest. Indices are stored as float32, which represents integers exactly
// up to 2^24.
const (
	MaxNodes = 1 << 24
	maxTrees = 1 << 17
	MaxSums  = 1 << 10
	MaxDepth = 1 << 12
	// maxSteps limits the work per prediction. It applies both to the total depth of all trees and
	// to the number of leaf values that are added.
	maxSteps = 1 << 24
)

// Shape holds the dimensions and link function of a forest, as recorded in the model's
// architecture.
type Shape struct {
	Inputs, Trees, Nodes, Leaves int
	Width                        int // number of values per leaf
	Sums, Outputs                int
	// name of the link function, such as Logit; empty if there is none
	Link string
}

// Forest is a tree ensemble whose slices point into a model's flat parameters. All-zero parameters
// form a valid forest.
type Forest struct {
	Shape
	Roots []float32 // the root node of each tree
	// Targets holds, for each tree, the index of the raw score to which the tree's leaf value is
	// added. A leaf with several values adds them to consecutive scores, starting at this index.
	Targets []float32
	// Children holds the offset from each node to its left child, or 0 for a leaf. The right child
	// directly follows the left child. Children come after their parents, so there are no cycles.
	// Nodes may share children.
	Children []float32
	// SplitInputs has one entry per node. For a split that tests input i, the entry is 2i if a
	// missing value (NaN) goes left, and 2i+1 if it goes right. For a leaf, the entry is the leaf's
	// row in Values.
	SplitInputs []float32
	Thresholds  []float32 // threshold of each node; inputs above it go to the right child
	Values      []float32 // leaf values, Leaves × Width
	Base        []float32 // value of each raw score before the trees' leaf values are added
	Mix         []float32 // weights of the final dense layer, Sums × Outputs
	Shift       []float32 // bias of the final dense layer
}

// Tensors returns the layout of the forest's parameters, in the order of the fields of Forest.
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

// Check returns an error if the shape exceeds the size limits or has an unknown link.
func (s Shape) Check() error {
	within := func(what string, n, limit int) error {
		if n < 1 || n > limit {
			return fmt.Errorf("the forest has %d %s; expected 1 to %d", n, what, limit)
		}
		return nil
	}
	if _, ok := links[s.Link]; !ok {
		return fmt.Errorf("a forest does not support the activation %.40q", s.Link)
	}
	width := max(s.Width, 1)
	return cmp.Or(within("sums", s.Sums, MaxSums), within("outputs", s.Outputs, MaxSums),
		within("values per leaf", s.Width, s.Sums), within("nodes", s.Nodes, MaxNodes),
		within("trees", s.Trees, min(maxTrees, maxSteps/width)),
		within("leaves", s.Leaves, min(MaxNodes, 4*MaxNodes/width)))
}

// View returns a Forest that shares memory with params. The length of params must be the total size
// of the shape's tensors.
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

// Depths returns the depth of each tree, which is the number of splits on its longest path. It
// returns an error if an index is out of range, or if a prediction could take too long.
func (f *Forest) Depths() ([]int32, error) {
	below := make([]int32, f.Nodes)
	for i, child := range slices.Backward(f.Children) {
		switch {
		case child == 0 && isIndex(f.SplitInputs[i], f.Leaves):
		case child != 0 && isIndex(child, f.Nodes-i-1) && isIndex(f.SplitInputs[i], 2*f.Inputs):
			below[i] = 1 + max(below[i+int(child)], below[i+int(child)+1])
		default:
			return nil, fmt.Errorf("tree node %d refers to a child, input or leaf that does not exist", i)
		}
	}
	depths, steps := make([]int32, f.Trees), 0
	for t, root := range f.Roots {
		if !isIndex(root, f.Nodes) || !isIndex(f.Targets[t], f.Sums-f.Width+1) {
			return nil, fmt.Errorf("tree %d refers to a node or score that does not exist", t)
		}
		depths[t] = below[int(root)]
		if steps += int(depths[t]); depths[t] > MaxDepth || steps > maxSteps {
			return nil, fmt.Errorf("the trees are too deep; the limit is %d levels per tree and %d in total",
				MaxDepth, maxSteps)
		}
	}
	return depths, nil
}

// isIndex reports whether v is an integer from 0 to n-1.
func isIndex(v float32, n int) bool {
	return v >= 0 && float64(v) < float64(n) && v == float32(int(v))
}

// AppendDense appends a dense layer to the forest by folding it into Mix and Shift. weights is an
// Outputs × len(bias) matrix. The underlying flat parameters are not modified.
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
