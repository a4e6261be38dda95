package classic

import (
	"errors"
	"fmt"
	"slices"

	"choir.example/model/internal/flat"
	"choir.example/model/internal/forest"
	"choir.example/model/internal/nn"
)

// layerBuilder converts a scikit-learn pipeline's preprocessing and first linear layer to network
// layers. The pipeline's scaling becomes a frozen scale layer, so that the dense layer after it can
// be trained and quantised. Categorical columns become an embedding layer, which holds each
// category's contribution to the linear layer's outputs.
type layerBuilder struct {
	count         int       // number of scores, that is, outputs of the linear layer
	scales, shift []float32 // factor and offset that the scale layer applies to each column
	scaled        bool
	weights       []float64 // weight matrix, with shape columns × scores
	bias          []float64
	// tables holds the embedding table of each column, with shape categories × scores. An entry is
	// nil if the column has no table.
	tables [][]float32
	// missingInputs holds, for each column, the input that represents a missing value, or NaN if
	// there is none. For a categorical column, it is the index of an extra row in the column's
	// table.
	missingInputs []float32
}

func (l *linear) build(bias []float32, link string) (Model, error) {
	all := append(slices.Clip(l.hidden), dense{l.weights, bias, ""})
	first := all[0]
	width, count, cells := len(l.columns), len(first.bias), int64(len(l.columns))
	for _, f := range l.features {
		cells += int64(len(l.columns[f.column].Categories) + count)
	}
	switch {
	case link == forest.Log || link == forest.Logit:
		return Model{}, fmt.Errorf("a linear model with the link %s is not supported; %s", link,
			"distil a student from the model's predictions with --teacher-outputs")
	case cells > 64*maxWeights/int64(count) || width > maxWeights/count:
		return Model{}, errTooWide
	}
	to := &layerBuilder{count: count, scales: make([]float32, width), shift: make([]float32, width),
		weights: make([]float64, width*count), tables: make([][]float32, width)}
	gaps, err := l.missingInputs()
	if err != nil {
		return Model{}, err
	}
	to.missingInputs = gaps
	for _, b := range first.bias {
		to.bias = append(to.bias, float64(b))
	}
	for i, f := range l.features {
		weight := func(score int) float32 { return first.weights[score*len(l.features)+i] }
		if err := to.add(f, l.columns[f.column], weight); err != nil {
			return Model{}, fmt.Errorf("column %s: %w", l.columns[f.column].Name, err)
		}
	}
	m, err := to.model(first.activation)
	if err != nil {
		return m, err
	}
	m.finish(all[1:], link, len(bias))
	m.MissingInputs = map[string]float32{}
	for at, gap := range gaps {
		if gap == gap {
			m.MissingInputs[l.columns[at].Name] = gap
		}
	}
	if !flat.Finite(m.Params) {
		err = errors.New("a coefficient is not finite; fit the model again")
	}
	return m, err
}

// missingInputs returns, for each column, the input value that should replace a missing value. It
// is chosen so that the imported model treats missing values as the original graph does. If the
// graph does not handle missing values in a column, the entry is NaN, and the column keeps its
// default replacement.
func (l *linear) missingInputs() ([]float32, error) {
	gaps, lost := slices.Repeat([]float32{missing}, len(l.columns)), make([]bool, len(l.columns))
	for _, f := range l.features {
		c, gap := l.columns[f.column], f.imputed()
		if v := f.eval(missing); c.Categories != nil && v == v && !f.strict {
			gap = float32(len(c.Categories))
		}
		switch before := gaps[f.column]; {
		case gap != gap:
			lost[f.column] = true
		case before == before && before != gap && c.Categories == nil:
			return nil, fmt.Errorf("column %s: missing values are imputed with both %v and %v; use a "+
				"single imputer at the start of the pipeline, or distil a student with --teacher-outputs",
				c.Name, before, gap)
		case c.Categories != nil:
			gaps[f.column] = float32(len(c.Categories))
		default:
			gaps[f.column] = gap
		}
	}
	for at := range gaps {
		if lost[at] {
			gaps[at] = missing
		}
	}
	return gaps, nil
}

// add adds feature f to the layers. The `weight` callback returns the feature's coefficient for one
// output (score) of the linear layer.
func (l *layerBuilder) add(f feature, c Column, weight func(score int) float32) error {
	gain, shift, ok := f.affine()
	values := len(c.Categories)
	if gap := l.missingInputs[f.column]; c.Categories != nil && gap == gap {
		values, ok = values+1, false
	}
	switch {
	case !ok && c.Categories == nil:
		return errors.New("the model encodes the column as categories; declare it as a category in " +
			"the schema")
	case !ok:
		if l.tables[f.column] == nil {
			l.tables[f.column] = make([]float32, values*l.count)
		}
		for place := range values {
			x := f.eval(float32(place))
			if place == len(c.Categories) {
				x = f.eval(missing)
			}
			for s := 0; s < l.count && x != 0; s++ {
				l.tables[f.column][place*l.count+s] += x * weight(s)
			}
		}
		return nil
	case l.scales[f.column] == 0:
		l.scales[f.column], l.shift[f.column] = float32(gain), float32(shift)
		l.scaled = l.scaled || len(f.steps) > 0
	}
	// The feature is gain·x + shift, where x is the raw column value. The dense layer's input is a
	// scaled x, so adjust `gain` and `shift` to give the same feature from that input.
	if gain != 0 {
		gain /= float64(l.scales[f.column])
		shift -= gain * float64(l.shift[f.column])
	}
	for s := range l.count {
		l.weights[f.column*l.count+s] += gain * float64(weight(s))
		l.bias[s] += shift * float64(weight(s))
	}
	return nil
}

func (m *Model) add(layer nn.LayerSpec, params ...[]float32) {
	m.Spec.Layers = append(m.Spec.Layers, layer)
	m.Params = append(m.Params, slices.Concat(params...)...)
}

func (l *layerBuilder) model(activation string) (m Model, err error) {
	m.Spec.Input = []int{len(l.scales)}
	add, numbers := m.add, "input"
	if l.scaled {
		numbers = "scaler"
		add(nn.LayerSpec{Name: numbers, Kind: "scale", Frozen: true}, l.scales, l.shift)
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
	add(nn.LayerSpec{Name: "linear", Kind: "dense", Units: l.count, Activation: activation},
		toFloat32s(l.weights),
		slices.Repeat(identity(l.count*min(len(table.Rows), 1)), len(table.Rows)), toFloat32s(l.bias))
	return m, nil
}

// finish appends the remaining dense layers and the link function to the model. The last argument
// is the number of outputs before the link function is applied.
func (m *Model) finish(rest []dense, link string, scores int) {
	for i, d := range rest {
		m.add(nn.LayerSpec{Name: fmt.Sprint("linear", i+2), Kind: "dense", Units: len(d.bias),
			Activation: d.activation}, transposed(d.weights, len(d.bias)), d.bias)
	}
	if link == forest.MeanLogit {
		m.add(nn.LayerSpec{Name: "folds", Kind: "activation", Activation: "sigmoid"})
		m.add(nn.LayerSpec{Name: "mean", Kind: "dense", Units: 1, Frozen: true},
			slices.Repeat([]float32{1 / float32(scores)}, scores), []float32{0})
		link = forest.Logit
	}
	if link != "" {
		m.add(nn.LayerSpec{Name: "link", Kind: "activation", Activation: link})
	}
}

func identity(n int) []float32 {
	matrix := make([]float32, n*n)
	for i := range n {
		matrix[i*n+i] = 1
	}
	return matrix
}

func toFloat32s(x []float64) (y []float32) {
	for _, v := range x {
		y = append(y, float32(v))
	}
	return y
}
