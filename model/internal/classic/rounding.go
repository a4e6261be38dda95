package classic

import (
	"fmt"
	"slices"
	"strings"

	"choir.example/model/internal/onnxfile"
)

// A tree's threshold is the midpoint of two training values, and a third value often equals it, as 4
// does for 3 and 5. The last bit of a float64 computation then decides the branch. An imported forest
// follows its graph exactly, but a graph that holds rounded constants has lost that bit.

// noteRounding records why the trees of node n may take other branches than the model that the graph
// was converted from.
func (r *graphReader) noteRounding(n *onnxfile.Node, e *ensemble) {
	if r.graph.Producer == "OnnxMLTools" && strings.HasPrefix(n.Name, "Lgbm") {
		r.note("onnxmltools has rounded LightGBM's thresholds; import the file that save_model writes")
		return
	}
	// Only boosted trees have base values. The graph does not show which estimator made them.
	if r.graph.Producer == "skl2onnx" && floats(n, "base_values") != nil {
		r.assumption = "if these boosted trees are scikit-learn's histogram ones, they convert exactly " +
			"only if trained on float32 values, and without a Poisson loss"
	}
	used := make([]bool, len(e.features))
	for _, node := range e.nodes {
		if node.mode != modeLeaf {
			used[node.feature] = true
		}
	}
	for i, f := range e.features {
		if c := r.columns[f.column]; used[i] && f.isScaled() && !f.hasTwoValues(c) {
			r.note(fmt.Sprintf("column %s is scaled before the trees, and ONNX rounds the scaler's "+
				"constants; train the model without the scaler, which trees do not need", c.Name))
			return
		}
	}
}

func (r *graphReader) note(rounding string) {
	if r.rounding == "" {
		r.rounding = rounding
	}
}

func (f feature) isScaled() bool {
	return slices.ContainsFunc(f.steps, func(s step) bool {
		return slices.Contains([]string{"Add", "Sub", "Mul", "Div"}, s.op)
	})
}

// hasTwoValues reports whether a feature of column c has at most two values, so that its thresholds
// are far from both.
func (f feature) hasTwoValues(c Column) bool {
	if f.find(opEquals) >= 0 {
		return true
	}
	count := len(c.Categories)
	if c.Boolean {
		count = 2
	}
	values := map[float32]bool{}
	add := func(x float32) {
		if v := f.eval(x); v == v {
			values[v] = true
		}
	}
	add(missing)
	for i := range count {
		add(float32(i))
	}
	return count > 0 && len(values) <= 2
}
