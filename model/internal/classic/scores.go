package classic

import (
	"errors"
	"math"
	"slices"

	"choir.example/model/internal/forest"
	"choir.example/model/internal/onnxfile"
)

// The steps behind a model that become part of its scores.

// rescaled folds arithmetic with constants into the scores, if the node is such. A factor that is
// part of an ending's form, such as -1, stays.
func (r *reader) rescaled(n *onnxfile.Node, x value) (_ value, ok bool) {
	by := r.constant(n, 1).Floats
	if by == nil && (n.Op == "Add" || n.Op == "Mul") {
		by = r.constant(n, 0).Floats
	}
	if n.Op == "Scaler" {
		by = n.Floats("scale")
	}
	switch plain := x.form == scores; {
	case len(by) != len(x.bias):
		return x, false
	case plain && n.Op == "Add":
		return x.shifted(by, 1), true
	case plain && n.Op == "Sub":
		return x.shifted(by, -1), true
	case plain && n.Op == "Scaler" && len(n.Floats("offset")) == len(by):
		return r.scaled(x.shifted(n.Floats("offset"), -1), by), true
	case plain && n.Op == "Div":
		by = slices.Clone(by)
		for i := range by {
			by[i] = 1 / by[i]
		}
		return r.scaled(x, by), true
	case n.Op != "Mul":
		return x, false
	case plain && (len(by) > 1 || by[0] != -1), x.form == secondScore, x.form == secondShare:
		x.form = scores
		return r.scaled(x, by), true
	case x.form == "Exp(z)" && len(by) == 1 && by[0] > 0: // XGBoost's base score
		return x.shifted([]float32{float32(math.Log(float64(by[0])))}, 1), true
	}
	return x, false
}

func (x value) shifted(by []float32, sign float32) value {
	x.bias = slices.Clone(x.bias)
	for i, b := range by {
		x.bias[i] += sign * b
	}
	return x
}

func (r *reader) scaled(x value, by []float32) value {
	if slices.Min(by) == 1 && slices.Max(by) == 1 {
		return x
	}
	x.bias = slices.Clone(x.bias)
	for i, factor := range by {
		x.bias[i] *= factor
	}
	var copied int
	x.scorer, copied = x.scorer.scaled(by)
	r.copy(copied)
	return x
}

// copy counts numbers of a model against the limit on features. They are much smaller.
func (r *reader) copy(numbers int) { r.features += 1 + numbers/256 }

// sumOfCalibrated joins the folds of a CalibratedClassifierCV. Each gives one score, its logit.
func (r *reader) sumOfCalibrated(n *onnxfile.Node) (all value, _ error) {
	for _, name := range n.Inputs {
		fold := r.values[name]
		if fold.form != calibrated || len(fold.bias) != 1 || len(n.Inputs) > forest.MaxSums {
			return all, errFolds
		}
		fold = r.scaled(fold, []float32{-1})
		if all.scorer != nil {
			var copied int
			fold.scorer, copied = all.scorer.beside(fold.scorer, len(all.bias))
			r.copy(copied)
		}
		switch {
		case fold.scorer == nil:
			return all, errFolds
		case r.features > maxFeatures:
			return all, errTooWide
		}
		all = value{scorer: fold.scorer, bias: append(all.bias, fold.bias...), form: sumCalibrated}
	}
	return all, nil
}

var errFolds = errors.New("only folds of trees, or of linear models, can be averaged; calibrate " +
	"with ensemble=False, or distil a student from the model's answers with --teacher-outputs")

func (e *ensemble) scaled(by []float32) (scorer, int) {
	out := *e
	out.nodes = slices.Clone(e.nodes)
	copied := len(e.nodes)
	for i := range out.nodes {
		votes := slices.Clone(out.nodes[i].votes)
		for k, v := range votes {
			votes[k].weight *= by[v.score]
		}
		out.nodes[i].votes, copied = votes, copied+len(votes)
	}
	return &out, copied
}

func (e *ensemble) beside(other scorer, scores int) (scorer, int) {
	o, ok := other.(*ensemble)
	if !ok || e.average || o.average {
		return nil, 0
	}
	out := &ensemble{inputs: e.inputs, features: slices.Concat(e.features, o.features),
		nodes: slices.Concat(e.nodes, o.nodes), roots: slices.Clone(e.roots)}
	moved := func(node int) int {
		if node < 0 {
			return node
		}
		return node + len(e.nodes)
	}
	for _, root := range o.roots {
		out.roots = append(out.roots, moved(root))
	}
	for i := len(e.nodes); i < len(out.nodes); i++ {
		n := &out.nodes[i]
		n.feature, n.yes, n.no = n.feature+len(e.features), moved(n.yes), moved(n.no)
		n.votes = slices.Clone(n.votes)
		for k := range n.votes {
			n.votes[k].score = scores
		}
	}
	return out, len(out.nodes) + len(out.features)
}

func (l *linear) scaled(by []float32) (scorer, int) {
	out := *l
	out.weights = slices.Clone(l.weights)
	for i := range out.weights {
		out.weights[i] *= by[i/(len(l.weights)/len(by))]
	}
	return &out, len(out.weights)
}

func (l *linear) beside(other scorer, scores int) (scorer, int) {
	o, ok := other.(*linear)
	if !ok || l.hidden != nil || o.hidden != nil ||
		len(l.features)+len(o.features) > maxWeights/(scores+1) {
		return nil, 0
	}
	out := &linear{columns: l.columns, features: slices.Concat(l.features, o.features)}
	for row := range slices.Chunk(l.weights, len(l.features)) {
		out.weights = append(append(out.weights, row...), make([]float32, len(o.features))...)
	}
	out.weights = slices.Concat(out.weights, make([]float32, len(l.features)), o.weights)
	return out, len(out.weights)
}
