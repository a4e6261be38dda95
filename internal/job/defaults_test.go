package job

import (
	"math"
	"slices"
	"strings"
	"testing"

	"choir.example/fedavg"
	"choir.example/internal/data/samples"
	"choir.example/internal/data/schemas"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/job/protect"
	"choir.example/model"
	choirv1 "choir.example/proto/choir/v1"
)

var (
	number  = schemas.Column{Name: "number", Kind: schemas.Numeric, Max: 10}
	channel = schemas.Column{Name: "channel", Kind: schemas.Category, Categories: []string{"a",
		"b", "c"}}
	yes     = schemas.Column{Name: "yes", Kind: schemas.Boolean}
	text    = schemas.Column{Name: "text", Kind: schemas.Text, Length: 4, Buckets: 50, Words: 1}
	user    = schemas.Column{Name: "user", Kind: schemas.ID, Min: 1, Max: 20}
	item    = schemas.Column{Name: "item", Kind: schemas.ID, Min: 1, Max: 9, Required: true}
	history = schemas.Column{Name: "history", Kind: schemas.Sequence, Length: 3, Max: 9, Of: "item",
		By: "owner"}
	owner = schemas.Column{Name: "owner", Kind: schemas.ID, Min: 1, Max: 20, Owner: true,
		Required: true}
)

// schemaOf returns a schema whose label is its last column.
func schemaOf(columns ...schemas.Column) *schemas.Schema {
	last := &columns[len(columns)-1]
	last.Required = true
	return &schemas.Schema{Name: "s", Unit: "row", Label: last.Name, Columns: columns}
}

// withDefaults returns a job that has the given settings and defaults for the rest.
func withDefaults(s *schemas.Schema, named fedavg.Settings) Description {
	return Description{Settings: named}.Complete(Basis{Schema: s})
}

func parse(s *schemas.Schema, settings fedavg.Settings) (j jobspec.Job, err error) {
	if settings.Privacy, err = protect.Plan(settings.Privacy, 2); err != nil {
		return j, err
	}
	algorithm, err := jobspec.Encode(&settings)
	if err != nil {
		return j, err
	}
	return jobspec.Parse(&choirv1.JobSpec{Name: "j", Schema: s.Encode(), Algorithm: algorithm,
		WeightCap: 100}, nil)
}

func TestEverySchemaGetsAJob(t *testing.T) {
	private := fedavg.Settings{Privacy: fedavg.Privacy{Protect: fedavg.ProtectExample, Epsilon: 8}}
	many := user
	many.Max = 1e6
	for _, c := range []struct {
		schema *schemas.Schema
		named  fedavg.Settings
		want   string
	}{
		{schemaOf(number, channel, yes), fedavg.Settings{}, "wide-deep"},
		{schemaOf(text, channel), fedavg.Settings{}, "wide-deep"},
		{schemaOf(many, yes), fedavg.Settings{}, "wide-deep"},
		{schemaOf(owner, user, channel, text, item, yes, history, number),
			fedavg.Settings{}, "wide-deep"},
		{schemaOf(text, channel, number),
			fedavg.Settings{Head: model.Head{Quantiles: []float64{.1, .9}}}, "wide-deep"},
		{schemaOf(number, yes), fedavg.Settings{Robust: fedavg.RobustSettings{Rule: "median"}},
			"wide-deep"},
		{schemaOf(owner, history, item), fedavg.Settings{}, "next-item"},
		{schemaOf(owner, history, item), fedavg.Settings{Head: model.Head{Recommend: "counts"}},
			"next-item"},
		{schemaOf(owner, history, channel, item), fedavg.Settings{}, "wide-deep"},
		{schemaOf(number, yes), private, "mlp"},
		{schemaOf(text, yes), private, "text"},
		{schemaOf(text, user, number, yes), private, "wide-deep"},
	} {
		d := withDefaults(c.schema, c.named)
		j, err := parse(c.schema, d.Settings)
		if err != nil || d.Architecture.Name != c.want {
			t.Errorf("%s: %s, want %s: %v", c.schema.Encode(), d.Architecture.Name, c.want, err)
			continue
		}
		if _, err := j.Student(&choirv1.JobSpec{}); err != nil || j.Network.Size() > 1<<20 {
			t.Errorf("%s: %d parameters; student: %v", c.schema.Encode(), j.Network.Size(), err)
		}
	}
}

// A job that starts from a release whose embeddings have no gain continues with Adam, whether the
// architecture is given by name or as layers.
func TestStartKeepsTheOptimiserOfItsEmbeddings(t *testing.T) {
	s := schemaOf(text, channel)
	for want, starts := range map[string][]model.Architecture{
		"adam": {{Name: "text"}, {Layers: model.Text(4, 51, 8, nil, 3).Layers}},
		"":     {{Name: "wide-deep"}},
	} {
		for _, a := range starts {
			p := Description{}.Complete(Basis{Schema: s, Start: &fedavg.Settings{Architecture: a}})
			if got := p.Local.Optimiser.Kind; got != want {
				t.Errorf("from %+v: optimiser %q, want %q", a, got, want)
			}
		}
	}
}

// There are eight rows with a text and an id. One has a positive label, and six belong to the first
// class.
func TestFirstModelAnswersTheBaseRate(t *testing.T) {
	for _, c := range []struct {
		label     schemas.Column
		labels    []float64
		quantiles []float64
		want      []float64 // smoothed by adding half a row to each class
	}{
		{yes, []float64{1, 0, 0, 0, 0, 0, 0, 0}, nil, []float64{math.Log(1.5 / 7.5)}},
		{channel, []float64{0, 0, 0, 0, 0, 0, 1, 1}, nil,
			[]float64{math.Log(3 * 6.5 / 8), math.Log(3 * 2.5 / 8), math.Log(3 * .5 / 8)}},
		{number, []float64{1, 2, 3, 4, 5, 6, 7, 9}, nil, []float64{0}},
		{number, []float64{1, 2, 3, 4, 5, 6, 7, 9}, []float64{.1, .9}, []float64{0, -1.2816, 1.2816}},
	} {
		size := number
		size.Name = "size"
		s := schemaOf(size, text, user, c.label)
		j, err := parse(s, withDefaults(s, fedavg.Settings{Head: model.Head{Quantiles: c.quantiles}}).Settings)
		if err != nil {
			t.Fatal(err)
		}
		var rows []schemas.Row
		for i, y := range c.labels {
			n := float64(i + 1)
			rows = append(rows, schemas.Row{n, n, 2 * n, 0, 0, n, y})
		}
		stats, err := schemas.NewStatistics(j.Schema, schemas.Collect(j.Schema, rows))
		if err != nil {
			t.Fatal(err)
		}
		x, _ := stats.Matrix(rows)
		out := make([]float32, len(rows)*len(c.want))
		model.NewPredictor(j.Network, j.Initial(stats, 1)).Predict(x, out)
		for row := range slices.Chunk(out, len(c.want)) {
			if !slices.EqualFunc(row, c.want,
				func(a float32, b float64) bool { return math.Abs(float64(a)-b) < .001 }) {
				t.Fatalf("label %s: answers %v, want %v", c.label.Name, row, c.want)
			}
		}
	}
}

func TestInitIsRefusedWithAFix(t *testing.T) {
	squashed := []model.LayerSpec{{Kind: "dense", Units: 1, Activation: "tanh"}}
	for want, s := range map[string]fedavg.Settings{
		"expected random or base-rate": {Architecture: model.Architecture{Name: "mlp"},
			Head: model.Head{Init: "prior"}},
		"applies only to neural networks": {Architecture: model.Architecture{Name: "trees"},
			Head: model.Head{Init: model.InitBaseRate}},
		"requires a final " +
			"dense layer": {Architecture: model.Architecture{Layers: squashed, Loss: "logistic"},
			Head: model.Head{Init: model.InitBaseRate}},
	} {
		if _, err := parse(schemaOf(number, yes), s); err == nil ||
			!strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
}

func TestImportedNetworksTakeGentleSteps(t *testing.T) {
	type local = fedavg.LocalSettings
	table, _ := samples.ShopSchema()
	images := &schemas.Schema{Image: []int{2, 2, 1}, Label: "y",
		Columns: []schemas.Column{{Name: "y", Kind: schemas.Boolean}}}
	layers := []model.LayerSpec{{Kind: "scale", Frozen: true}, {Kind: "dense", Units: 1}}
	imported, adam := &fedavg.Settings{Architecture: model.Architecture{Layers: layers}},
		model.Optimiser{Kind: "adam"}
	own := &fedavg.Settings{Architecture: model.Architecture{Layers: layers[1:]}}
	for i, c := range []struct {
		start  *fedavg.Settings
		schema *schemas.Schema
		named  fedavg.Settings
		want   local
	}{
		{imported, table, fedavg.Settings{}, local{Optimiser: adam, LearningRate: 1e-3}},
		{imported, images, fedavg.Settings{Local: local{Epochs: 2}},
			local{Epochs: 2, Optimiser: adam, LearningRate: 1e-4}},
		{imported, table, fedavg.Settings{Strategy: fedavg.StrategySettings{Name: "scaffold"}},
			local{LearningRate: .03, Clip: 1}},
		{imported, table, fedavg.Settings{Local: local{LearningRate: .5}}, local{LearningRate: .5}},
		{own, table, fedavg.Settings{}, withDefaults(table, fedavg.Settings{}).Local},
	} {
		got := Description{Settings: c.named}.Complete(Basis{Schema: c.schema, Start: c.start}).Local
		if got != c.want {
			t.Errorf("case %d: %+v, want %+v", i, got, c.want)
		}
	}
}

func TestAnEncoderGetsTheCodecOnlyInAJob(t *testing.T) {
	encoded := schemas.Column{Name: "text", Kind: schemas.Text, Encoder: "encoder"}
	for _, isJob := range []bool{false, true} {
		d := Description{}.Complete(Basis{Schema: schemaOf(encoded, channel), Codec: isJob})
		if HasCodec(&d.Settings) != isJob {
			t.Errorf("a job: %v, but %+v", isJob, d.Compression)
		}
	}
}
