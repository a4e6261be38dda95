package catalogue

import (
	"fmt"
	"math"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/model/internal/nn"
)

// WideDeep is the name of the architecture that reads columns of all kinds (Cheng et al. 2016,
// "Wide & Deep Learning for Recommender Systems"). Embeddings of ids and texts stand beside the
// plain inputs. Hidden layers read them all, and so does the last layer: that linear path learns
// from few positives what hidden layers need many for. Unlike in the paper it has no crossed
// features, and shares the embeddings.
//
// Stored jobs name it, so the layers for a schema must never change.
const WideDeep = "wide-deep"

const (
	wideDeepHidden    = 64
	maxTablesPerLayer = 256 // tables in one embedding layer
	// Embeddings get shorter as their tables get longer, to keep models within so many values.
	idParamBudget, textParamBudget = 1 << 19, 1 << 21
)

// wideDeep is the architecture for examples without a schema, which are plain numbers.
func wideDeep(b *builder, outputs int) { b.wideDeep(nil, nil, outputs) }

// WideDeepFor returns the architecture for rows of a schema, which may be nil. hidden is nil for
// the usual layer.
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
		// The squared error curves more than cross entropy. SGD would overshoot along a linear path from
		// many correlated numbers.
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

// concat returns the one layer that has the outputs of all these.
func (b *builder) concat(name string, layers []string) []string {
	if len(layers) == 1 {
		return layers
	}
	b.add(nn.LayerSpec{Name: name, Kind: "concat", From: layers})
	return []string{name}
}

// embedColumns adds the layers that read the input, of which columns has the column at each place.
// It returns their names: those of embeddings, and that of the plain inputs if there are any.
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

// embedBag adds the embeddings of a text or sequence. An n-gram gets a small part of the gradient,
// and a smaller one among many classes. The gain makes up for that, so that one learning rate suits
// texts and numbers.
func (b *builder) embedBag(c *schemas.Column, at, classes int) string {
	greatest, _ := nn.MaxID(c)
	l := nn.LayerSpec{Name: fmt.Sprint(c.Kind, len(b.spec.Layers)+1), Kind: "embedding-bag",
		From: []string{"input"}, Spans: [][]int{{at, at + c.Length}}, Rows: []int{greatest + 1},
		Dim: min(max(classes, 8), 48, max(textParamBudget/greatest, 4)), Pool: "sqrt", Zeros: true,
		Gain: min(math.Round(3*math.Sqrt(float64(classes))), 16)}
	if c.Of != "" { // a history, and not a set
		l.Recency = DefaultRecency
	}
	b.add(l)
	b.add(nn.LayerSpec{Kind: "dropout", Rate: .3})
	return b.nameLast(l.Name + ".kept")
}

// embedIDs adds the embeddings of the id columns at these places. They start as zeros and have no
// gain, so an id says only as much as its rows have taught, and a rare one nearly nothing.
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
