package classic

import (
	"errors"
	"fmt"
	"slices"

	"choir.example/model/internal/flat"
	"choir.example/model/internal/onnxfile"
)

// This file implements the preprocessing operators that come before the model.

var (
	errAxis = errors.New("selecting, concatenating and reshaping are supported only along the " +
		"column axis; " + unsupportedHint)
	errStrings = errors.New("the operator expects numbers but receives strings; put a OneHotEncoder " +
		"before it")
)

func (*graphReader) identity(_ *onnxfile.Node, x value) (value, error) { return x, nil }

func (*graphReader) cast(n *onnxfile.Node, x value) (value, error) {
	switch to := onnxfile.Type(n.Int("to", 0)); to {
	case onnxfile.Float, onnxfile.Double:
		return x, x.checkNumbers()
	case onnxfile.Int32, onnxfile.Int64:
		return x.appendStep(opTruncate, []float32{0})
	case onnxfile.Bool:
		if len(x.features) == 1 && x.features[0].isBinary() {
			return x, nil
		}
		fallthrough
	default:
		return x, fmt.Errorf("casting to ONNX type %d is not supported; convert the model with "+
			"float32 inputs", to)
	}
}

func (r *graphReader) reshape(n *onnxfile.Node, x value) (value, error) {
	shape := r.constant(n, 1).Ints
	if !keepsRows(shape, len(x.features)) {
		return x, errAxis
	}
	x.rank = len(shape)
	return x, nil
}

// keepsRows reports whether a Reshape to the given shape preserves the batch axis and puts all
// values of a row on the last axis. The width argument is the number of values in a row.
func keepsRows(shape []int64, width int) bool {
	if len(shape) < 2 {
		return width == 1 && slices.Equal(shape, []int64{-1})
	}
	last := shape[len(shape)-1]
	return (shape[0] <= 0 && last == int64(width) || shape[0] == 0 && last == -1) &&
		!slices.ContainsFunc(shape[1:len(shape)-1], func(n int64) bool { return n != 1 })
}

// isLastAxis reports whether axis is the last axis of x and is not the batch axis.
func (x value) isLastAxis(axis int64) bool {
	return x.rank > 1 && (axis == -1 || axis == int64(x.rank-1))
}

func (r *graphReader) concat(n *onnxfile.Node, x value) (value, error) {
	all := value{rank: x.rank}
	for _, name := range n.Inputs {
		part := r.values[name]
		if part.features == nil || !part.isLastAxis(n.Int("axis", 0)) {
			return x, errAxis
		}
		if all.features = append(all.features, part.features...); len(all.features) > maxFeatures {
			return x, errTooWide
		}
	}
	return all, nil
}

func (r *graphReader) gather(n *onnxfile.Node, x value) (value, error) {
	picked, indices := value{rank: x.rank}, r.constant(n, 1)
	if len(indices.Ints) == 0 ||
		n.Op == "Gather" && (len(indices.Shape) > 1 || !x.isLastAxis(n.Int("axis", 0))) {
		return x, errAxis
	}
	if n.Op == "Gather" && len(indices.Shape) == 0 {
		picked.rank--
	}
	if len(indices.Ints) > maxFeatures {
		return x, errTooWide
	}
	for _, i := range indices.Ints {
		if i < 0 || i >= int64(len(x.features)) {
			return x, fmt.Errorf("column index %d is out of range for %d columns", i, len(x.features))
		}
		picked.features = append(picked.features, x.features[i])
	}
	return picked, nil
}

func (r *graphReader) arithmetic(n *onnxfile.Node, x value) (value, error) {
	by := r.constant(n, 1)
	if by.Floats == nil {
		by = r.constant(n, 0)
	}
	if by.Floats == nil || len(by.Shape) > 0 && by.Shape[len(by.Shape)-1] != by.Len() {
		return x, errors.New("the operator combines several columns with each other, which is not " +
			"supported; " + unsupportedHint)
	}
	return x.appendStep(n.Op, by.Floats)
}

func (*graphReader) scaler(n *onnxfile.Node, x value) (value, error) {
	x, err := x.appendStep("Sub", n.Floats("offset"))
	if err != nil {
		return x, err
	}
	return x.appendStep("Mul", n.Floats("scale"))
}

func (*graphReader) imputer(n *onnxfile.Node, x value) (value, error) {
	if old := n.Float("replaced_value_float", 0); old == old {
		return x, errors.New("the imputer replaces a value other than NaN; impute with " +
			"missing_values=nan")
	}
	return x.appendStep(opImpute, n.Floats("imputed_value_floats"))
}

// appendStep returns x with the elementwise operation op applied to each feature. The slice of
// operands holds either one value for all features or one value per feature.
func (x value) appendStep(op string, by []float32) (value, error) {
	if len(by) != 1 && len(by) != len(x.features) || !flat.Finite(by) {
		return x, fmt.Errorf("the operator has %d constants for %d features; expected finite "+
			"constants, either one in total or one per feature",
			len(by),
			len(x.features))
	}
	x.features = slices.Clone(x.features)
	for i := range x.features {
		f := &x.features[i]
		if f.steps = append(slices.Clip(f.steps), step{op, by[i%len(by)]}); len(f.steps) > maxSteps {
			return x, fmt.Errorf("a feature has more than %d preprocessing steps; %s",
				maxSteps, unsupportedHint)
		}
	}
	return x, x.checkNumbers()
}

func (x value) checkNumbers() error {
	if slices.ContainsFunc(x.features, func(f feature) bool { return f.text }) {
		return errStrings
	}
	return nil
}
