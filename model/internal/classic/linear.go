package classic

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"choir.example/model/internal/flat"
	"choir.example/model/internal/forest"
	"choir.example/model/internal/nn"
	"choir.example/model/internal/onnxfile"
)

// maxWeights bounds the layers of a linear model.
const maxWeights = 1 << 24

// linear is a model whose scores are weighted sums of features.
type linear struct {
	columns  []Column
	features []feature
	weights  []float32 // scores × features
}

func (r *reader) linear(x value, weights, bias []float32, transform string) (value, error) {
	count := len(weights) / len(x.features)
	if count == 0 || count*len(x.features) != len(weights) || bias != nil && len(bias) != count {
		return x, fmt.Errorf("%d coefficients and %d intercepts for %d features", len(weights),
			len(bias), len(x.features))
	}
	if bias == nil {
		bias = make([]float32, count)
	}
	v, err := transformed(&linear{r.columns, x.features, weights}, bias, transform)
	return v, cmp.Or(err, x.checkNumbers())
}

func (r *reader) matMul(n *onnxfile.Node, x value) (value, error) {
	t := r.constant(n, 1)
	if len(t.Shape) == 0 || len(t.Shape) > 2 || t.Shape[0] != len(x.features) {
		return x, fmt.Errorf("weights of shape %v for %d features", t.Shape, len(x.features))
	}
	count := len(t.Floats) / len(x.features)
	weights := make([]float32, len(t.Floats))
	for i, w := range t.Floats {
		weights[i%count*len(x.features)+i/count] = w
	}
	return r.linear(x, weights, nil, "NONE")
}

func (r *reader) linearRegressor(n *onnxfile.Node, x value) (value, error) {
	return r.linear(x, n.Floats("coefficients"), n.Floats("intercepts"),
		n.Text("post_transform", "NONE"))
}

// linearClassifier keeps one score of two that are opposite, as those for two classes are.
func (r *reader) linearClassifier(n *onnxfile.Node, x value) (value, error) {
	v, err := r.linearRegressor(n, x)
	if err != nil || len(v.bias) != 2 || v.form == softmax {
		return v, err
	}
	l := v.scorer.(*linear)
	no, yes := l.weights[:len(x.features)], l.weights[len(x.features):]
	opposite := func(a, b float32) bool { return a == -b }
	if opposite(v.bias[0], v.bias[1]) && slices.EqualFunc(no, yes, opposite) {
		l.weights, v.bias = yes, v.bias[1:]
		v.form = map[string]string{scores: pairScores, sigmoid: pairSigmoid}[v.form]
	}
	return v, nil
}

// layers is a linear model on its way into layers. A frozen scale holds the pipeline's scaling, so
// that the dense layer behind it can be trained and quantised. An embedding holds what each
// category adds to the scores.
type layers struct {
	count        int       // of scores
	gains, shift []float32 // by column
	scaled       bool
	weights      []float64 // columns × scores
	bias         []float64
	tables       [][]float32 // by column: categories × scores, or nil
}

func (l *linear) build(bias []float32, link string) (Model, error) {
	width, count, cells := len(l.columns), len(bias), int64(len(l.columns))
	for _, f := range l.features {
		cells += int64(len(l.columns[f.at].Categories) + count)
	}
	switch {
	case link != "" && link != forest.Sigmoid && link != forest.LogSigmoid:
		return Model{}, fmt.Errorf("a linear model with the link %s is not supported; %s", link,
			"distil a student from its answers with --teacher-outputs")
	case cells > 64*maxWeights/int64(count) || width > maxWeights/count:
		return Model{}, errTooWide
	}
	to := &layers{count: count, gains: make([]float32, width), shift: make([]float32, width),
		weights: make([]float64, width*count), tables: make([][]float32, width)}
	for _, b := range bias {
		to.bias = append(to.bias, float64(b))
	}
	for i, f := range l.features {
		weight := func(score int) float32 { return l.weights[score*len(l.features)+i] }
		if err := to.add(f, l.columns[f.at], weight); err != nil {
			return Model{}, fmt.Errorf("column %s: %w", l.columns[f.at].Name, err)
		}
	}
	m, err := to.model(link)
	if err == nil && !flat.Finite(m.Params) {
		err = errors.New("a coefficient is not finite; fit the model again")
	}
	return m, err
}

// add adds a feature with its weight in each score.
func (l *layers) add(f feature, c Column, weight func(score int) float32) error {
	gain, shift, ok := f.affine()
	switch {
	case f.find(impute) >= 0:
		return errors.New("an Imputer before a linear model is not supported, because choir fills in " +
			"missing values itself; convert the pipeline without it")
	case !ok && c.Categories == nil:
		return errors.New("the model encodes its values one by one; make it a category of strings")
	case !ok:
		if l.tables[f.at] == nil {
			l.tables[f.at] = make([]float32, len(c.Categories)*l.count)
		}
		for i := range l.tables[f.at] {
			l.tables[f.at][i] += f.of(float32(i/l.count)) * weight(i%l.count)
		}
		return nil
	case l.gains[f.at] == 0:
		l.gains[f.at], l.shift[f.at] = float32(gain), float32(shift)
		l.scaled = l.scaled || len(f.steps) > 0
	}
	if gain != 0 { // express the feature by the scaled column
		gain /= float64(l.gains[f.at])
		shift -= gain * float64(l.shift[f.at])
	}
	for s := range l.count {
		l.weights[f.at*l.count+s] += gain * float64(weight(s))
		l.bias[s] += shift * float64(weight(s))
	}
	return nil
}

func (l *layers) model(link string) (m Model, err error) {
	m.Spec.Input = []int{len(l.gains)}
	add := func(layer nn.LayerSpec, params ...[]float32) {
		m.Spec.Layers = append(m.Spec.Layers, layer)
		m.Params = append(m.Params, slices.Concat(params...)...)
	}
	numbers := "input"
	if l.scaled {
		numbers = "scaler"
		add(nn.LayerSpec{Name: numbers, Kind: "scale", Frozen: true}, l.gains, l.shift)
	}
	table := nn.LayerSpec{Name: "categories", Kind: "embedding", From: []string{"input"}, Dim: l.count}
	for at, t := range l.tables {
		if t != nil {
			table.Columns, table.Rows = append(table.Columns, at), append(table.Rows, len(t)/l.count)
		}
	}
	if len(table.Rows) > maxWeights/l.count/l.count {
		return m, errTooWide
	}
	if table.Rows != nil {
		add(table, l.tables...)
		add(nn.LayerSpec{Name: "terms", Kind: "flatten"})
		add(nn.LayerSpec{Name: "features", Kind: "concat", From: []string{numbers, "terms"}})
	}
	add(nn.LayerSpec{Name: "linear", Kind: "dense", Units: l.count}, narrowed(l.weights),
		slices.Repeat(identity(l.count*min(len(table.Rows), 1)), len(table.Rows)), narrowed(l.bias))
	if link != "" {
		add(nn.LayerSpec{Name: "link", Kind: "activation", Activation: link})
	}
	return m, nil
}

func identity(n int) []float32 {
	matrix := make([]float32, n*n)
	for i := range n {
		matrix[i*n+i] = 1
	}
	return matrix
}

func narrowed(x []float64) (y []float32) {
	for _, v := range x {
		y = append(y, float32(v))
	}
	return y
}
