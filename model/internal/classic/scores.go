package classic

import (
	"errors"
	"math"
	"slices"

	"choir.example/model/internal/forest"
	"choir.example/model/internal/onnxfile"
)

// This file folds post-processing steps into the model's weights and bias.

// rescaled handles an ONNX node n that shifts or scales the model's scores by a constant. It folds
// the operation into the model's weights and bias, and reports whether it did. Multiplication of a
// single score by -1 is not folded, because it is recognised as a separate post-processing step.
func (r *graphReader) rescaled(n *onnxfile.Node, x value) (_ value, ok bool) {
	by := r.constant(n, 1).Floats
	if by == nil && (n.Op == "Add" || n.Op == "Mul") {
		by = r.constant(n, 0).Floats
	}
	if n.Op == "Scaler" {
		by = n.Floats("scale")
	}
	switch plain := x.expr == scores; {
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
	case plain && (len(by) > 1 || by[0] != -1), x.expr == secondScore, x.expr == secondProbability:
		x.expr = scores
		return r.scaled(x, by), true
	// XGBoost multiplies exp(z) by its base score. That is the same as adding the logarithm of the
	// base score to z.
	case x.expr == "Exp(z)" && len(by) == 1 && by[0] > 0:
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

func (r *graphReader) scaled(x value, by []float32) value {
	if slices.Min(by) == 1 && slices.Max(by) == 1 {
		return x
	}
	x.bias = slices.Clone(x.bias)
	for i, factor := range by {
		x.bias[i] *= factor
	}
	var copied int
	x.scorer, copied = x.scorer.scaled(by)
	r.chargeCopy(copied)
	return x
}

// chargeCopy counts copied model parameters towards the maxFeatures limit. It counts 256 parameters
// as one feature, because a parameter needs much less memory.
func (r *graphReader) chargeCopy(numbers int) { r.features += 1 + numbers/256 }

// sumOfCalibrated merges the folds of a CalibratedClassifierCV into one model that outputs one
// logit per fold.
func (r *graphReader) sumOfCalibrated(n *onnxfile.Node) (all value, _ error) {
	for _, name := range n.Inputs {
		fold := r.values[name]
		if fold.expr != calibrated || len(fold.bias) != 1 || len(n.Inputs) > forest.MaxSums {
			return all, errFolds
		}
		fold = r.scaled(fold, []float32{-1})
		if all.scorer != nil {
			var copied int
			fold.scorer, copied = all.scorer.concatScores(fold.scorer, len(all.bias))
			r.chargeCopy(copied)
		}
		switch {
		case fold.scorer == nil:
			return all, errFolds
		case r.features > maxFeatures:
			return all, errTooWide
		}
		all = value{scorer: fold.scorer, bias: append(all.bias, fold.bias...), expr: sumCalibrated}
	}
	return all, nil
}

var errFolds = errors.New("calibration folds can be averaged only if they are trees or linear " +
	"models; calibrate with ensemble=False, or distil a student from the model's predictions with " +
	"--teacher-outputs")

func (e *ensemble) scaled(by []float32) (scorer, int) {
	out := *e
	out.nodes = slices.Clone(e.nodes)
	copied := len(e.nodes)
	for i := range out.nodes {
		votes := slices.Clone(out.nodes[i].weights)
		for k, v := range votes {
			votes[k].weight *= by[v.target]
		}
		out.nodes[i].weights, copied = votes, copied+len(votes)
	}
	return &out, copied
}

func (e *ensemble) concatScores(other scorer, scores int) (scorer, int) {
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
		n.feature, n.trueBranch, n.falseBranch = n.feature+len(e.features), moved(n.trueBranch), moved(n.falseBranch)
		n.weights = slices.Clone(n.weights)
		for k := range n.weights {
			n.weights[k].target = scores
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

func (l *linear) concatScores(other scorer, scores int) (scorer, int) {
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
