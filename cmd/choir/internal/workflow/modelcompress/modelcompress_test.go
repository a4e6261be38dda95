package modelcompress

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"choir.example/cmd/choir/internal/matrixfile"
	"choir.example/internal/config/yamlfile"
	"choir.example/internal/data/readers"
	"choir.example/internal/data/schemas"
	"choir.example/model"
)

// observer collects what a run reports, and the variants that it saves.
type observer struct {
	notes  string
	stages []string
	saved  map[string]*model.Model
}

func (o *observer) Begin(stage string) { o.stages = append(o.stages, stage) }
func (o *observer) Note(line string)   { o.notes += line + "\n" }

func (o *observer) save(_ *model.Model, file []byte) (string, error) {
	m, err := model.Decode(file)
	if err != nil {
		return "", err
	}
	o.saved[m.Variant] = m
	return "saved/" + m.Variant, nil
}

func run(t *testing.T, cfg Config) (*Result, *observer, error) {
	t.Helper()
	o := &observer{saved: map[string]*model.Model{}}
	plan, err := NewPlan(t.Context(), cfg, nil, o)
	if err != nil {
		return nil, o, err
	}
	r, err := plan.Run(t.Context(), o.save)
	return r, o, err
}

// metric returns a metric of a variant, or 0 if it has none.
func metric(v Variant, key string) float64 {
	for _, f := range v.Metrics.Figures {
		if f.Key == key {
			return float64(f.Millionths) / 1e6
		}
	}
	return 0
}

func parseSchema(t *testing.T, text string) *schemas.Schema {
	t.Helper()
	s := &schemas.Schema{}
	if err := yamlfile.Read(write(t, "s.yaml", text), s); err != nil {
		t.Fatal(err)
	}
	s.Complete()
	return s
}

// parseRows returns the rows of CSV lines, in the order of the lines.
func parseRows(t *testing.T, s *schemas.Schema, lines []string) []schemas.Row {
	t.Helper()
	rows := make([]schemas.Row, len(lines)-1)
	_, err := readers.CSV{Unlabelled: true}.Read(strings.NewReader(strings.Join(lines, "\n")+"\n"),
		"rows", s, func(line int, row schemas.Row) error {
			rows[line-2] = row
			return nil
		})
	if err != nil {
		t.Fatal(err)
	}
	return rows
}

// recordedConfig configures a recorded teacher from CSV lines of rows and of its outputs.
func recordedConfig(t *testing.T, s *schemas.Schema, rows, outputs []string) Config {
	t.Helper()
	cfg := Config{Recorded: &Recorded{Schema: s}, Public: parseRows(t, s, rows),
		Name: write(t, "outputs.csv", strings.Join(outputs, "\n")+"\n")}
	var err error
	if label := s.LabelColumn(); label.Kind == schemas.ID {
		cfg.Recorded.Rankings, err = matrixfile.ReadItems(cfg.Name, label, len(cfg.Public))
	} else {
		cfg.Recorded.Outputs, err = matrixfile.Read(cfg.Name)
	}
	if err != nil {
		t.Fatal(err)
	}
	return cfg
}

// ring generates data from a teacher that no linear model can imitate. The teacher outputs a
// point's distance from a centre, and a logit for whether the point lies inside a circle.
func ring(n int, label func(distance float64) any) (rows, unlabelled, logits, numbers []string) {
	rng := rand.New(rand.NewPCG(1, 2))
	rows, unlabelled = []string{"a,b,y"}, []string{"a,b"}
	for range n {
		a, b := rng.Float64(), rng.Float64()
		d, point := math.Hypot(a-.5, b-.5), fmt.Sprintf("%.2f,%.5f", 1000*a, b)
		rows, unlabelled = append(rows, fmt.Sprint(point, ",", label(d))), append(unlabelled, point)
		logits, numbers = append(logits, fmt.Sprint(20*(.4-d))), append(numbers, fmt.Sprint(100+100*d))
	}
	return rows, unlabelled, logits, numbers
}

func ringSchema(t *testing.T, label string) *schemas.Schema {
	return parseSchema(t, "{name: s, unit: point, label: y, columns: [{name: y, "+label+"}, "+
		"{name: a, kind: numeric, min: 0, max: 1000}, {name: b, kind: numeric, min: 0, max: 1}]}")
}

func TestAnyTeacher(t *testing.T) {
	rows, unlabelled, logits, numbers := ring(1000, func(d float64) any { return d < .4 })
	yes, number := ringSchema(t, "kind: boolean"), ringSchema(t, "kind: numeric, min: 0, max: 500")
	for _, c := range []struct {
		name          string
		schema        *schemas.Schema
		rows, outputs []string
		gated         bool
	}{{"labels", yes, rows, logits, true}, {"no labels", yes, unlabelled, logits, false},
		{"numbers", number, unlabelled, numbers, false}} {
		r, _, err := run(t, recordedConfig(t, c.schema, c.rows, c.outputs))
		if err != nil || r.Rows != 200 || len(r.Variants) != 3 {
			t.Fatalf("%s: %+v, %v", c.name, r, err)
		}
		for _, v := range r.Variants[1:] {
			if v.Agreement < .96 || v.Latency <= 0 || (v.Passes != nil && *v.Passes) != c.gated ||
				(metric(v, "auc") > .98) != c.gated {
				t.Errorf("%s: %+v", c.name, v)
			}
		}
	}
	_, _, err := run(t, recordedConfig(t, yes, rows, slices.Concat(logits[1:], logits[:1])))
	if err == nil || !strings.Contains(err.Error(), "no better than chance") {
		t.Errorf("outputs that are one row off: %v", err)
	}
}

// A teacher with random outputs can only be memorised, which held-out rows expose.
func TestStudentIsMeasuredOnOtherRows(t *testing.T) {
	_, rows, _, _ := ring(100, func(float64) any { return true })
	rng, outputs := rand.New(rand.NewPCG(3, 4)), make([]string, 100)
	for i := range outputs {
		outputs[i] = fmt.Sprint(100 + 100*rng.Float64())
	}
	cfg := recordedConfig(t, ringSchema(t, "kind: numeric, min: 0, max: 500"), rows, outputs)
	cfg.Student.Architecture = model.Architecture{Name: "mlp", Hidden: []int{64, 64}}
	r, _, err := run(t, cfg)
	if err != nil || r.Rows != 20 || r.Variants[1].Agreement > .1 {
		t.Errorf("%+v, %v", r, err)
	}
}

func TestVariantsOfAModel(t *testing.T) {
	rows, _, logits, _ := ring(400, func(d float64) any { return d < .4 })
	s := ringSchema(t, "kind: boolean")
	cfg := recordedConfig(t, s, rows, logits)
	cfg.Student = Student{Epochs: 60, SkipInt8: true}
	_, o, err := run(t, cfg)
	if err != nil || len(o.saved) != 1 {
		t.Fatalf("only a student: %v, %v", o.saved, err)
	}

	cfg = Config{Model: o.saved[model.VariantStudent], Validation: parseRows(t, s, rows), Prune: 98,
		Student: Student{Skip: true}}
	r, o, err := run(t, cfg)
	if err != nil || r.Rows != 400 || len(r.Variants) != 3 {
		t.Fatalf("%+v, %v", r, err)
	}
	teacher, int8, pruned := r.Variants[0], r.Variants[1], r.Variants[2]
	if teacher.Name != model.VariantFloat32 || cfg.Model.Variant != model.VariantStudent {
		t.Errorf("the teacher is %s, and the caller's model %s", teacher.Name, cfg.Model.Variant)
	}
	if !*int8.Passes || int8.Hint != "" || int8.File != "saved/int8" {
		t.Errorf("int8: %+v", int8)
	}
	if *pruned.Passes || pruned.Reason == "" || !strings.Contains(pruned.Hint, "--prune") ||
		o.saved[pruned.Name] == nil || !slices.Contains(o.stages, "evaluating pruned-int8") {
		t.Errorf("pruned by 98%%: %+v after %q", pruned, o.stages)
	}

	cfg.Prune, cfg.Student = 0, Student{FromValidation: true, Epochs: 1}
	r, o, err = run(t, cfg)
	if err != nil || r.Rows != 200 || len(r.Variants) != 4 ||
		!strings.Contains(o.notes, "trains on 200 validation rows") {
		t.Errorf("a student of half the rows: %+v, %q, %v", r, o.notes, err)
	}

	cfg.Model, cfg.Name = o.saved[model.VariantInt8], "m"
	if _, _, err := run(t, cfg); err == nil || !strings.HasPrefix(err.Error(), "m has int8") {
		t.Errorf("an int8 teacher: %v", err)
	}
}
