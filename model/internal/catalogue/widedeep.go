package catalogue

import (
	"fmt"
	"math"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/model/internal/nn"
)

// WideDeep is the name of the architecture that reads columns of all kinds (Cheng et al. 2016,
// "Wide & Deep Learning for Recommender Systems"). It concatenates the embeddings of ids and texts
// with the other inputs. The result feeds both the hidden layers and the output layer. This direct
// linear path needs far fewer positive examples than the hidden layers do. Unlike the paper's
// model, it has no crossed features, and both paths share the embeddings.
//
// Stored jobs refer to this architecture by name, so the layers that it generates for a given
// schema must never change.
const WideDeep = "wide-deep"

const (
	wideDeepHidden    = 64
	maxTablesPerLayer = 256 // maximum number of tables in one embedding layer
	// Parameter budgets for id and text embeddings. Tables with more rows get a smaller embedding
	// dimension to stay within the budget.
	idParamBudget, textParamBudget = 1 << 19, 1 << 21
)

// wideDeep builds the wide-deep architecture for examples without a schema, whose inputs are all
// numeric.
func wideDeep(b *builder, outputs int) { b.wideDeep(nil, nil, outputs) }

// WideDeepFor returns the wide-deep architecture for the schema s, which may be nil. hidden[i] is
// the width of hidden layer i. A nil slice selects the default, which is one hidden layer.
func WideDeepFor(s *schemas.Schema, input, hidden []int, outputs int) nn.Spec {
	b := &builder{spec: nn.Spec{Input: slices.Clone(input)}}
	b.wideDeep(s, hidden, outputs)
	return b.spec
}

func (b *builder) wideDeep(s *schemas.Schema, hidden []int, outputs int) {
	if hidden == nil {
		hidden = []int{wideDeepHidden}
	}
	var tables []string
	plain := []string{"input"}
	if s != nil && len(s.Tables()) > 0 {
		tables, plain = b.embedColumns(s.FeatureColumns(), s.Classes())
	} else {
		b.flatten()
		if len(b.spec.Layers) > 0 {
			plain = []string{b.nameLast("plain")}
		}
	}
	wide := slices.Concat(tables, plain)
	if len(hidden) > 0 {
		from := b.concat("columns", wide)
		for i, units := range hidden {
			name := fmt.Sprint("hidden", i+1)
			b.add(nn.LayerSpec{Name: name, Kind: "dense", From: from, Units: units, Activation: "relu"})
			from = []string{name}
		}
		// For regression, only the embeddings bypass the hidden layers. If many correlated numeric
		// inputs also fed the output layer directly, SGD would overshoot, because squared error has
		// more curvature than cross entropy.
		if s != nil && s.LabelColumn().Kind == schemas.Numeric {
			wide = tables
		}
		wide = slices.Concat(wide, from)
	}
	from := b.concat("both", wide)
	b.addClassifier(outputs)
	b.spec.Layers[len(b.spec.Layers)-1].From = from
	b.nameLast("out")
}

// concat adds a layer that concatenates the given layers, unless there is only one. It returns the
// name of the resulting layer as a one-element list.
func (b *builder) concat(name string, layers []string) []string {
	if len(layers) == 1 {
		return layers
	}
	b.add(nn.LayerSpec{Name: name, Kind: "concat", From: layers})
	return []string{name}
}

// embedColumns adds the layers that read the network's input. columns[i] is the column at input
// position i.
//
// It returns layer names. `tables` names the embedding layers. `plain` names the layer that selects
// all inputs other than ids, and is empty if there are no such inputs.
func (b *builder) embedColumns(columns []schemas.Column, classes int) (tables, plain []string) {
	var ids []int
	var spans [][]int
	for at := 0; at < len(columns); at++ {
		switch c, last := &columns[at], len(spans)-1; {
		case c.Kind == schemas.ID:
			ids = append(ids, at)
		case nn.HoldsIDs(c):
			tables = append(tables, b.embedBag(c, at, classes))
			at += c.Length - 1
		case last >= 0 && spans[last][1] == at:
			spans[last][1]++
		default:
			spans = append(spans, []int{at, at + 1})
		}
	}
	for some := range slices.Chunk(ids, maxTablesPerLayer) {
		tables = append(tables, b.embedIDs(columns, some))
	}
	if spans != nil {
		b.add(nn.LayerSpec{Kind: "select", From: []string{"input"}, Spans: spans})
		plain = []string{b.nameLast("plain")}
	}
	return tables, plain
}

// embedBag adds an embedding bag for a text or sequence column. Each n-gram receives only a small
// share of the gradient, especially if there are many classes. A constant scale factor (Gain)
// compensates for this, so that one learning rate suits both text and numeric columns.
func (b *builder) embedBag(c *schemas.Column, at, classes int) string {
	greatest, _ := nn.MaxID(c)
	l := nn.LayerSpec{Name: fmt.Sprint(c.Kind, len(b.spec.Layers)+1), Kind: "embedding-bag",
		From: []string{"input"}, Spans: [][]int{{at, at + c.Length}}, Rows: []int{greatest + 1},
		Dim: min(max(classes, 8), 48, max(textParamBudget/greatest, 4)), Pool: "sqrt", Zeros: true,
		Gain: min(math.Round(3*math.Sqrt(float64(classes))), 16)}
	// The column is a chronological history rather than an unordered set, so give newer items more
	// weight.
	if c.Of != "" {
		l.Recency = DefaultRecency
	}
	b.add(l)
	b.add(nn.LayerSpec{Kind: "dropout", Rate: .3})
	return b.nameLast(l.Name + ".kept")
}

// embedIDs adds embeddings for the id columns at the given input positions. The embeddings start at
// zero and are not scaled up. An id's influence therefore grows with the number of its training
// examples, and a rare id has almost none.
func (b *builder) embedIDs(columns []schemas.Column, at []int) string {
	l := nn.LayerSpec{Name: fmt.Sprint("ids", len(b.spec.Layers)+1), Kind: "embedding",
		From: []string{"input"}, Columns: at, Zeros: true}
	rows := int64(0)
	for _, place := range at {
		n := int(columns[place].Max) + 1
		l.Rows, rows = append(l.Rows, n), rows+int64(n)
	}
	l.Dim = int(min(max(idParamBudget/rows, 1), 8))
	b.add(l)
	b.add(nn.LayerSpec{Kind: "flatten"})
	return b.nameLast(l.Name + ".flat")
}
