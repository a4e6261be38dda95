package classic

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"choir.example/model/internal/onnxfile"
)

// Limits on the number of weights and hidden layers in a linear model or multilayer perceptron.
const (
	maxWeights = 1 << 24
	maxHidden  = 64
)

// linear is a linear model or multilayer perceptron. Its scores are weighted sums of the features,
// or of the last hidden layer if there is one.
type linear struct {
	columns  []Column
	features []feature
	hidden   []dense
	weights  []float32 // weight matrix of the output layer, with shape outputs × inputs
}

// dense is a hidden layer of a multilayer perceptron, or a PCA projection.
type dense struct {
	weights, bias []float32 // weights is outputs × inputs; bias has one value per output
	activation    string
}

// activations lists the activation functions that are supported between two layers. It maps a
// formula, such as "Relu(z)", to choir's name for the function. In a formula, z is the output of
// the preceding layer.
var activations = map[string]string{scores: "", sigmoid: "sigmoid", "Relu(z)": "relu",
	"Tanh(z)": "tanh"}

// width is the number of features or scores.
func (x value) width() int { return len(x.features) + len(x.bias) }

func (r *graphReader) linear(x value, weights, bias []float32, transform string) (value, error) {
	count := len(weights) / x.width()
	if count == 0 || count*x.width() != len(weights) || bias != nil && len(bias) != count {
		return x, fmt.Errorf("the operator has %d coefficients and %d intercepts, which do not match "+
			"its %d input features", len(weights),
			len(bias), x.width())
	}
	if bias == nil {
		bias = make([]float32, count)
	}
	l := &linear{columns: r.columns, features: x.features, weights: weights}
	if x.scorer != nil {
		before, isLinear := x.scorer.(*linear)
		activation, known := activations[x.expr]
		if !isLinear || !known || len(before.hidden) >= maxHidden {
			return x, errors.New("the operator reads the outputs of another model, which is not " +
				"supported; " + unsupportedHint)
		}
		l.features = before.features
		l.hidden = append(slices.Clip(before.hidden), dense{before.weights, x.bias, activation})
	}
	r.chargeCopy(len(weights))
	v, err := applyPostTransform(l, bias, transform)
	return v, cmp.Or(err, x.checkNumbers())
}

func (r *graphReader) matMul(n *onnxfile.Node, x value) (value, error) {
	t := r.constant(n, 1)
	if len(t.Shape) == 0 || len(t.Shape) > 2 || t.Shape[0] != x.width() {
		return x, fmt.Errorf("the operator's weights have shape %v, which does not match its %d input "+
			"features", t.Shape, x.width())
	}
	return r.linear(x, transposed(t.Floats, x.width()), nil, "NONE")
}

// transposed returns the transpose of a row-major matrix with the given number of rows.
func transposed(matrix []float32, rows int) []float32 {
	out, columns := make([]float32, len(matrix)), len(matrix)/rows
	for i, w := range matrix {
		out[i%columns*rows+i/columns] = w
	}
	return out
}

func (r *graphReader) linearRegressor(n *onnxfile.Node, x value) (value, error) {
	return r.linear(x, n.Floats("coefficients"), n.Floats("intercepts"),
		n.Text("post_transform", "NONE"))
}

// linearClassifier imports a LinearClassifier. In a binary classifier the two scores are negatives
// of each other, so only the second is kept.
func (r *graphReader) linearClassifier(n *onnxfile.Node, x value) (value, error) {
	v, err := r.linearRegressor(n, x)
	if err != nil || len(v.bias) != 2 || v.expr == softmax {
		return v, err
	}
	l := v.scorer.(*linear)
	no, yes := l.weights[:x.width()], l.weights[x.width():]
	opposite := func(a, b float32) bool { return a == -b }
	if opposite(v.bias[0], v.bias[1]) && slices.EqualFunc(no, yes, opposite) {
		l.weights, v.bias = yes, v.bias[1:]
		v.expr = map[string]string{scores: pairScores, sigmoid: pairSigmoid}[v.expr]
	}
	return v, nil
}
