package classic

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"choir.example/model/internal/forest"
	"choir.example/model/internal/onnxfile"
)

// Expressions for the recognised post-processing patterns, in terms of the scores z. The constants
// whose names start with "pair" describe binary classifiers that derive two outputs from a single
// score.
const (
	scores            = "z"
	probabilities     = "Shares(z)" // the scores are already probabilities
	softmax           = "Softmax(z)"
	sigmoid           = "Sigmoid(z)"
	pairScores        = "Concat(Mul(z,-1),z)"
	pairProbabilities = "Concat(Sub(1,z),z)"
	pairSigmoid       = "Concat(Sub(1,Sigmoid(z)),Sigmoid(z))"
	secondScore       = "ArrayFeatureExtractor(" + pairScores + ",1)"
	secondProbability = "ArrayFeatureExtractor(" + pairProbabilities + ",1)"
	// CalibratedClassifierCV computes the sigmoid of -z and averages it over the folds.
	negated        = "Div(1,Add(1,Exp(z)))"
	calibrated     = "Concat(Sub(1," + negated + ")," + negated + ")"
	sumCalibrated  = "Sum(Sigmoid(z))"
	meanCalibrated = "Div(" + sumCalibrated + ",%d)"
	// SGDClassifier computes the sigmoid of each score, and divides it by the sum of the sigmoids
	// unless that sum is 0.
	explicitSigmoid = "Reciprocal(Add(Exp(Mul(z,-1)),1))"
	sumIsZero       = "Not(Cast(ReduceSum(" + explicitSigmoid + ")))"
	dividedBySum    = "Div(Add(" + explicitSigmoid + "," + sumIsZero + "),Add(ReduceSum(" +
		explicitSigmoid +
		"),Mul(" + sumIsZero + ",%d)))"
)

// postOperators lists the ONNX post-processing operators. They are supported only if their input is
// a constant, or the output of a model or layer.
var postOperators = []string{"ZipMap", "Normalizer", "Sigmoid", "Softmax", "Exp", "Reciprocal",
	"ReduceSum", "Not", "Relu", "Tanh", "Sqrt", "Sum"}

// applyPostTransform applies a transform (NONE, SOFTMAX or LOGISTIC) to a model's raw scores. The
// transform comes from the model's ONNX attribute post_transform.
func applyPostTransform(s scorer, bias []float32, transform string) (value, error) {
	form, ok := map[string]string{"NONE": scores, "SOFTMAX": softmax, "LOGISTIC": sigmoid}[transform]
	if !ok {
		return value{}, fmt.Errorf("post_transform is %.40s; expected NONE, SOFTMAX or LOGISTIC",
			transform)
	}
	return value{scorer: s, bias: bias, expr: form, rank: 2}, nil
}

// applyPostOp applies a post-processing node n to x, the output of the model so far. If possible,
// it folds the operation into the model's weights and bias. Otherwise it adds the operation to the
// symbolic expression x.expr.
func (r *graphReader) applyPostOp(n *onnxfile.Node, x value) (value, error) {
	if y, ok := r.rescaled(n, x); ok {
		return y, nil
	}
	switch {
	case r.isIdentity(n, x):
		return x, nil
	case n.Op == "MatMul" || n.Op == "LinearClassifier" || n.Op == "LinearRegressor":
		return operators[n.Op](r, n, x)
	case strings.HasPrefix(n.Op, "TreeEnsemble"):
		return x, errors.New("trees can only read individual columns, not combinations of columns such " +
			"as the output of a PCA; " +
			unsupportedHint)
	case n.Op == "Sum" && x.expr == calibrated:
		return r.sumOfCalibrated(n)
	case !r.isRowWise(n):
		return x, errAxis
	}
	var forms []string
	for _, name := range n.Inputs {
		v, t := r.values[name], r.tensor(name)
		switch {
		// The constant input of ReduceSum only lists the axes, so it is not part of the expression.
		case t != nil && n.Op == "ReduceSum":
		case t != nil && t.Len() == 1:
			forms = append(forms, strings.Trim(fmt.Sprint(t.Floats, t.Ints), "[ ]"))
		case v.scorer != x.scorer || !slices.Equal(v.bias, x.bias) || len(forms) > 2:
			return x, errors.New("the operator combines the output of a model or PCA with other values, " +
				"which is not supported; " + unsupportedHint)
		default:
			forms = append(forms, v.expr)
		}
	}
	if x.expr = n.Op + "(" + strings.Join(forms, ",") + ")"; len(x.expr) > maxExprLen {
		return x, x.errPostOp()
	}
	return x, nil
}

func (r *graphReader) isIdentity(n *onnxfile.Node, x value) bool {
	switch n.Op {
	case "Cast":
		to := onnxfile.Type(n.Int("to", 0))
		return to == onnxfile.Float || to == onnxfile.Double
	case "Reshape":
		return keepsRows(r.constant(n, 1).Ints, len(x.bias)) && !strings.HasPrefix(x.expr, "Concat")
	case "Mul":
		return slices.Equal(r.constant(n, 1).Floats, []float32{1})
	case "Normalizer":
		return n.Text("norm", "") == "L1" &&
			slices.Contains([]string{probabilities, softmax, pairProbabilities, pairSigmoid}, x.expr)
	}
	return n.Op == "Identity" || n.Op == "ZipMap"
}

// isRowWise reports whether an ONNX node has the attributes that the supported post-processing
// patterns assume. For example, a Softmax must operate on the last axis.
func (r *graphReader) isRowWise(n *onnxfile.Node) bool {
	last := func(axes ...int64) bool { return len(axes) == 1 && (axes[0] == 1 || axes[0] == -1) }
	switch n.Op {
	case "Concat", "Softmax":
		return last(n.Int("axis", -1))
	case "ReduceSum":
		return last(slices.Concat(n.Ints("axes"), r.constant(n, 1).Ints)...) && n.Int("keepdims", 1) == 1
	case "Normalizer":
		return n.Text("norm", "") == "L1"
	case "Cast":
		return onnxfile.Type(n.Int("to", 0)) == onnxfile.Bool
	}
	return true
}

// link returns the name of the model's link function, as defined in package forest. For a
// classifier, that function converts raw scores to logits. For a regression model (`numbers` is
// true), it converts them to predicted values.
func (x value) link(numbers bool) (string, error) {
	if x.scorer == nil {
		return "", errors.New("the graph has no trees and no linear model; convert the whole pipeline")
	}
	links := map[string]string{scores: "", softmax: "", probabilities: forest.Log,
		"Normalizer(" + sigmoid + ")":          forest.LogSigmoid,
		fmt.Sprintf(dividedBySum, len(x.bias)): forest.LogSigmoid}
	switch {
	case numbers:
		links = map[string]string{scores: "", sigmoid: forest.Sigmoid, "Exp(z)": forest.Exp}
	case x.expr == fmt.Sprintf(meanCalibrated, len(x.bias)) && len(x.bias) > 1:
		return forest.MeanLogit, nil
	case len(x.bias) == 1:
		links = map[string]string{scores: "", sigmoid: "", pairScores: "", pairSigmoid: "",
			pairProbabilities: forest.Logit, secondScore: "", fmt.Sprintf(meanCalibrated, 1): ""}
	}
	link, ok := links[x.expr]
	classes := strings.Contains(x.expr, "Concat") || x.expr == softmax || x.expr == probabilities
	switch {
	case !ok && numbers && !classes:
		return "", fmt.Errorf("the graph's output is %.200s, where z is the model's raw score, but "+
			"only z, exp(z) and sigmoid(z) are supported; distil a student from the model's predictions "+
			"with --teacher-outputs",
			x.expr)
	case !ok && numbers:
		return "", fmt.Errorf("the label is numeric, but the graph is a classifier (it outputs %.200s, "+
			"where z is the raw score); import a regression model, or make the label a category", x.expr)
	case !ok:
		return "", x.errPostOp()
	}
	return link, nil
}

func (x value) errPostOp() error {
	return fmt.Errorf("the graph's output is %.200s, where z is the model's raw score; this is not "+
		"a supported form of class logits or probabilities, so distil a student from the model's "+
		"predictions with --teacher-outputs", x.expr)
}
