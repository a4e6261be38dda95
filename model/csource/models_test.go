package csource

import (
	"encoding/json"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"strings"
	"testing"

	"choir.example/internal/data/schemas"
	"choir.example/model"
	"choir.example/model/compress"
	"choir.example/model/internal/families"
	"choir.example/model/internal/nn"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

var (
	boolean = schemas.Column{Name: "y", Kind: schemas.Boolean}
	classes = schemas.Column{Name: "y", Kind: schemas.Category, Categories: []string{"a", "b",
		"größer"}}
	number = schemas.Column{Name: "y", Kind: schemas.Numeric, Min: -5, Max: 20}
	amount = schemas.Column{Name: "y", Kind: schemas.Numeric, Max: 1e5, LongTail: true}

	plainColumns = []schemas.Column{
		{Name: "pages", Kind: schemas.Numeric, Min: -3, Max: 50, Required: true},
		{Name: "price", Kind: schemas.Numeric, Max: 1e6, LongTail: true},
		// needs more precision than float32 has
		{Name: "stamp", Kind: schemas.Numeric, Min: 1.7e9, Max: 1.7e9 + 9},
		{Name: "at", Kind: schemas.Time},
		{Name: "new", Kind: schemas.Boolean},
		{Name: "city", Kind: schemas.Category,
			Categories: strings.Fields("Ulm U Ulmen Köln a b c d e f")},
		{Name: "tag", Kind: schemas.Category, Categories: []string{"x", "y"}, Open: true},
	}
	idColumns = []schemas.Column{
		{Name: "shop", Kind: schemas.ID, Min: 1, Max: 30},
		{Name: "till", Kind: schemas.ID, Max: 5, Required: true},
		{Name: "user", Kind: schemas.ID, Min: 1, Max: 97, Hashed: true},
		{Name: "sku", Kind: schemas.ID, Min: 1, Max: 3, Categories: []string{"s1", "s2", "s3"}},
	}
)

func schemaOf(label schemas.Column, columns ...[]schemas.Column) *schemas.Schema {
	s := &schemas.Schema{Name: "shop", Unit: "visit", Label: label.Name,
		Columns: []schemas.Column{label}}
	for _, some := range columns {
		s.Columns = append(s.Columns, some...)
	}
	return s
}

// draw returns a random value for a column, in the representation that rows use.
func draw(c *schemas.Column, rng *rand.Rand) float64 {
	switch u := rng.Float64(); {
	case c.Kind == schemas.Category:
		return float64(rng.IntN(len(c.Categories)))
	case c.Kind == schemas.Boolean:
		return math.Round(u)
	case c.LongTail:
		return max(math.Expm1(u*math.Log1p(c.Max)), c.Min)
	case c.Kind == schemas.ID || c.Min > 1e9: // an id or a timestamp
		return math.Round(c.Min + u*(c.Max-c.Min))
	default:
		return c.Min + u*(c.Max-c.Min)
	}
}

func rowsOf(s *schemas.Schema, rng *rand.Rand) (rows []schemas.Row) {
	for range 300 {
		var row schemas.Row
		for i := range s.Columns {
			c := &s.Columns[i]
			row = append(row, draw(c, rng))
			if !c.Required && c.Name != s.Label && rng.IntN(8) == 0 {
				row[len(row)-1] = math.NaN()
			}
			if c.Kind == schemas.Key { // its hash takes two values
				row = append(row, row[len(row)-1])
			}
		}
		rows = append(rows, row)
	}
	return rows
}

// newModel returns a network with random parameters, or trees trained on random rows.
func newModel(s *schemas.Schema, inputs string, a model.Architecture) *model.Model {
	rng := rand.New(rand.NewPCG(1, 2))
	s = must(s.WithInputs(inputs))
	rows, outputs := rowsOf(s, rng), s.Classes()
	t := must(schemas.NewStatistics(s, schemas.Collect(s, rows)))
	network := must(must(a.For(s).Spec(s.Input(), outputs, s.Tables()...)).Compile())
	m := &model.Model{Name: s.Name, Variant: model.VariantFloat32, Network: network, Schema: s,
		Statistics: t, Params: network.Initial(1)}
	tally := must(families.Compile(nn.Spec(network.Spec()))).Tally(1, 1)
	if tally == nil {
		for i := range m.Params {
			m.Params[i] += float32(rng.NormFloat64() * .1)
		}
		return m
	}
	x, y := t.Matrix(rows)
	for range a.Trees {
		var sum []int64
		for _, v := range must(tally.Contribute(m.Params, x, y, nil)) {
			sum = append(sum, int64(v))
		}
		tally.Advance(m.Params, sum)
	}
	return m
}

var (
	perceptron = model.Architecture{Name: "mlp", Hidden: []int{12, 7}}
	wideDeep   = model.Architecture{Name: model.WideDeepName, Hidden: []int{9}}
	boosted    = model.Architecture{Name: model.TreesName, Trees: 14, Depth: 4}
)

func withWindow(a model.Architecture) model.Architecture {
	a.Loss = model.WindowLoss(.1, .9)
	return a
}

// allLayers returns an architecture with a separate branch for each kind of layer and each
// activation.
func allLayers() model.Architecture {
	layers := []model.LayerSpec{{Name: "h", Kind: "dense", Units: 6},
		{Name: "norm", Kind: "layernorm"}, {Kind: "dropout", Rate: .5},
		{Name: "scaled", Kind: "scale", Activation: "tanh"},
		{Name: "sum", Kind: "add", From: []string{"h", "norm", "scaled"}},
		{Name: "product", Kind: "multiply", From: []string{"sum", "h"}},
		{Name: "part", Kind: "channels", Spans: [][]int{{0, 1}, {3, 5}}}}
	layers = append(layers, []model.LayerSpec{
		{Name: "grid", Kind: "gather", From: []string{"scaled"}, Shape: []int{2, 2, 3},
			Runs: [][]int{{0, 3, 2}, {5, 6, -1}, {1, 3, 0}}},
		{Kind: "dense", Units: 3}, {Kind: "layernorm"}, {Name: "each", Kind: "scale"},
		{Name: "gated", Kind: "multiply", From: []string{"each", "part"}},
		{Name: "pairs", Kind: "dot", From: []string{"gated", "grid"}},
		{Kind: "concat", From: []string{"pairs", "grid"}}, {Kind: "channels", Spans: [][]int{{1, 4}}},
		{Kind: "sum"}, {Name: "sums", Kind: "flatten"},
		{Name: "chosen", Kind: "where", From: []string{"h", "norm", "scaled"}}}...)
	for _, name := range strings.Fields("erf exp sqrt reciprocal log") {
		layers = append(layers, model.LayerSpec{Name: name, Kind: "activation", Activation: name})
	}
	ends := []string{"part", "sums", "log"}
	for _, name := range strings.Fields("relu relu6 sigmoid hardsigmoid tanh hardswish silu gelu " +
		"leaky-relu log-sigmoid") {
		ends = append(ends, name)
		layers = append(layers, model.LayerSpec{Name: name, Kind: "activation", Activation: name,
			From: []string{"product"}})
	}
	return model.Architecture{Loss: "softmax", Layers: append(layers,
		model.LayerSpec{Kind: "concat", From: ends}, model.LayerSpec{Kind: "dense", Units: 3})}
}

// imported returns a model imported from scikit-learn, XGBoost or LightGBM.
func imported(t *testing.T, name string) *model.Model {
	path := "../internal/classic/testdata/" + name
	var sample struct{ Classes []string }
	if err := json.Unmarshal(must(os.ReadFile(path+".json")), &sample); err != nil {
		t.Fatal(err)
	}
	if len(sample.Classes) == 0 {
		sample.Classes = []string{"0", "1", "2"}
	}
	label := schemas.Column{Name: "y", Kind: schemas.Category, Categories: sample.Classes}
	if strings.HasSuffix(name, "number") {
		label = number
	} else if strings.HasSuffix(name, "two") {
		label = boolean
	}
	s := schemaOf(label)
	for i := range 4 {
		s.Columns = append(s.Columns,
			schemas.Column{Name: fmt.Sprint("x", i), Kind: schemas.Numeric, Min: -5, Max: 5})
	}
	s.Columns[4] = schemas.Column{Name: "x3", Kind: schemas.Category,
		Categories: strings.Fields("ulm bonn jena kiel")}
	m, err := model.ImportONNX(must(os.ReadFile(path+".onnx")),
		model.ONNXSource{Schema: s, Rows: rowsOf(s, rand.New(rand.NewPCG(1, 2)))})
	if err != nil {
		t.Fatalf("%s: %v", name, err)
	}
	return m
}

// models returns models that cover all input encodings, model families, label kinds and variants.
func models(t *testing.T) map[string]*model.Model {
	plain := func(label schemas.Column) *schemas.Schema { return schemaOf(label, plainColumns) }
	mixed := func(label schemas.Column) *schemas.Schema {
		s := schemaOf(label, idColumns, plainColumns)
		s.FoldIDs = label.Kind == schemas.Boolean // so that both ways to hash are tested
		return s
	}
	small := schemaOf(number, plainColumns[:1], plainColumns[3:]) // raw inputs are not scaled
	all := map[string]*model.Model{
		"standard":      newModel(plain(boolean), schemas.InputsStandard, perceptron),
		"piecewise":     newModel(plain(classes), schemas.InputsPiecewise, perceptron),
		"window":        newModel(plain(amount), schemas.InputsPiecewise, withWindow(perceptron)),
		"layers":        newModel(plain(classes), schemas.InputsStandard, allLayers()),
		"wide":          newModel(mixed(boolean), schemas.InputsPiecewise, wideDeep),
		"refusing":      newModel(mixed(number), schemas.InputsStandard, wideDeep),
		"raw":           newModel(small, schemas.InputsRaw, perceptron),
		"trees":         newModel(mixed(boolean), schemas.InputsBins, boosted),
		"trees_classes": newModel(plain(classes), schemas.InputsTailBins, boosted),
		"trees_window":  newModel(plain(number), schemas.InputsBins, withWindow(boosted)),
		"trees_none":    newModel(plain(number), schemas.InputsBins, model.Architecture{Name: "trees"}),
		"hostile":       hostileModel(hostileNames),
		"history":       newModel(historySchema(), schemas.InputsPiecewise, perceptron),
		"forecast":      newModel(forecastSchema(), schemas.InputsTailBins, withWindow(boosted)),
		"history_trees": newModel(historySchema(), schemas.InputsBins, boosted),
	}
	all["standard"].Alert, all["piecewise"].Unsure = .5, .42
	all["refusing"].Unseen = model.UnseenRefuse
	for _, name := range strings.Fields("forest-two forest-three xgboost-three lightgbm-two " +
		"poisson-number rate-number hist-number scaled-two sgd-three ridge-number counts-number " +
		"gaps-perceptron-two calibrated-forest-two calibrated-linear-two") {
		all[strings.ReplaceAll(name, "-", "_")] = imported(t, name)
	}
	// The "layers" model is not quantised: the last bit of tanh differs between processors, which
	// can change how the next layer's input is rounded.
	for _, name := range []string{"standard", "window", "wide", "sgd_three"} {
		all[name+"_int8"] = must(compress.Int8(all[name]))
	}
	all["wide_pruned"] = must(compress.Prune(all["wide"], .7, nil))
	all["sigmoid"] = imported(t, "hist-number")
	shape := families.ForestShape(nn.Spec(all["sigmoid"].Network.Spec()))
	shape.Link = "sigmoid"
	spec := model.Spec(families.ForestSpec(shape))
	spec.Loss = "squared"
	all["sigmoid"].Network = must(spec.Compile())
	return all
}

var hostileNames = []string{"*/ int broken; /*", `"; #error`, `line\`, "trigraph??/", "??=error",
	"two\n#error lines", "cr\r#error", "nul\x00byte", "// x", "/*", "int", "while", "errno", "EOF",
	"NULL", "stdin", "linux", "bool", "_Pragma", "__LINE__", "a b", "a-b", "A_B", "a_b", "a_b_2",
	"größe", "価格", "数量", "a\u202eb", `\u0041`, "%s%n%!", "$predict", "1st", "'", "<:%:",
	strings.Repeat("x", 255), strings.Repeat("x", 5000)}

// hostileModel returns a model that uses the given names for its columns, categories and classes.
// The first name is also the model's name.
func hostileModel(names []string) *model.Model {
	return newModel(hostileSchema(names), schemas.InputsStandard,
		model.Architecture{Name: "mlp", Hidden: []int{3}})
}

func hostileSchema(names []string) *schemas.Schema {
	s := schemaOf(schemas.Column{Name: "the label", Kind: schemas.Category, Categories: names},
		[]schemas.Column{{Name: "the category", Kind: schemas.Category, Categories: names}})
	for _, name := range names {
		s.Columns = append(s.Columns, schemas.Column{Name: name, Kind: schemas.Numeric, Max: 1})
	}
	s.Name = names[0]
	return s
}
