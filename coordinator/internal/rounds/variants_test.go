package rounds

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"choir.example/fedavg"
	"choir.example/internal/data/schemas"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/job/variants"
	"choir.example/model"
	choirv1 "choir.example/proto/choir/v1"
)

const (
	visits = `{"name":"shop","unit":"visit","label":"buys","columns":[
		{"name":"age","kind":"numeric","max":100},
		{"name":"day","kind":"category","categories":["Mon","Tue"]},
		{"name":"buys","kind":"boolean"}]}`
	questions = `{"name":"shop","unit":"question","label":"topic","columns":[
		{"name":"text","kind":"text","length":8,"buckets":64,"words":1},
		{"name":"topic","kind":"category","categories":["price","time","other"]}]}`
	bought = `{"name":"shop","unit":"offer","label":"buys","columns":[
		{"name":"user","kind":"id","min":1,"max":30},
		{"name":"item","kind":"id","min":1,"max":40},
		{"name":"buys","kind":"boolean"}]}`
)

// pictures returns a schema for images.
func pictures() string {
	s := schemas.Schema{Name: "shop", Unit: "picture", Label: "kind", Image: []int{4, 4},
		Columns: []schemas.Column{{Name: "kind", Kind: schemas.Category, Categories: []string{"shoe",
			"bag"}}}}
	s.Complete()
	return string(s.Encode())
}

// Every variant of a job can be built and decoded again, for any kind of input. Only text and image
// models need public rows to distil a student.
func TestVariantsOfJobs(t *testing.T) {
	for _, c := range []struct {
		name, schema, architecture, student string
		public                              bool
		want                                string // variants and the first layer's kind
	}{
		{"visits", visits, "mlp", "", false,
			"float32 dense, int8 dense, pruned-int8 dense, student dense, student-int8 dense"},
		{"visits, a named student", visits, "mlp", "logistic", false,
			"float32 dense, int8 dense, pruned-int8 dense, student dense, student-int8 dense"},
		{"questions", questions, "text", "", false,
			"float32 embedding-bag, int8 embedding-bag, pruned-int8 embedding-bag"},
		{"questions and public ones", questions, "text", "", true,
			"float32 embedding-bag, int8 embedding-bag, pruned-int8 embedding-bag, " +
				"student embedding-bag, student-int8 embedding-bag"},
		{"pictures", pictures(), "cnn", "", false, "float32 conv, int8 conv, pruned-int8 conv"},
		{"pictures and public ones", pictures(), "cnn", "", true,
			"float32 conv, int8 conv, pruned-int8 conv, student conv, student-int8 conv"},
		{"offers", bought, "recommend-mlp", "", false,
			"float32 embedding, int8 embedding, pruned-int8 embedding, student embedding, " +
				"student-int8 embedding"},
		{"offers, wide and deep", bought, "wide-deep", "", false,
			"float32 embedding, int8 embedding, pruned-int8 embedding, student embedding, " +
				"student-int8 embedding"},
		{"offers, factorised", bought, "matrix-factorisation", "", false,
			"float32 embedding, int8 embedding, pruned-int8 embedding, student embedding, " +
				"student-int8 embedding"},
	} {
		t.Run(c.name, func(t *testing.T) {
			spec := variantsJob(t, c.schema, c.architecture, c.student)
			if c.public {
				spec.Public = []byte("an id")
			}
			p, err := ParseJob(spec, &Config{})
			if err != nil {
				t.Fatal(err)
			}
			made := variants.Builder{Job: p.Job, Spec: p.spec,
				Float: p.firstModel(statisticsOf(t, p.Schema), nil)}
			if c.public {
				made.Public = made.Float.Statistics.Synthetic(100, 1) // arbitrary ids are good enough
			}
			var got []string
			for _, name := range jobspec.Variants(spec) {
				m, err := made.Build(t.Context(), name)
				if err != nil {
					t.Fatalf("%s: %v", name, err)
				}
				file, err := m.Encode()
				if err == nil {
					m, err = model.Decode(file)
				}
				if err != nil {
					t.Fatalf("%s: %v", name, err)
				}
				got = append(got, m.Variant+" "+m.Network.Spec().Layers[0].Kind)
			}
			if got := strings.Join(got, ", "); got != c.want {
				t.Errorf("%s, want %s", got, c.want)
			}
		})
	}
}

// A student with neither synthetic nor public rows is rejected, and the error includes the fix.
func TestStudentWithoutRowsIsRefused(t *testing.T) {
	spec := variantsJob(t, questions, "text", "text")
	const want = "job job: student: distillation needs rows, and synthetic rows cannot be " +
		"generated for texts, histories or images; " +
		"set public to a file of rows, or remove student"
	if _, err := ParseJob(spec, &Config{}); err == nil || err.Error() != want {
		t.Errorf("%v, want %s", err, want)
	}
	spec.Public = []byte("an id")
	if _, err := ParseJob(spec, &Config{}); err != nil {
		t.Error(err)
	}
}

func TestOnlyTextsAreToldOfAnEncoder(t *testing.T) {
	for schema, declines := range map[string]bool{questions: true, pictures(): false} {
		p := &ParsedJob{spec: &choirv1.JobSpec{Schema: []byte(schema), Rounds: 1}}
		var err error
		if p.Schema, err = jobspec.Schema(p.spec); err != nil {
			t.Fatal(err)
		}
		if fix := p.encoderFix(); strings.Contains(fix, "encoder: ") != declines {
			t.Errorf("%s: %q", p.Schema.Unit, fix)
		}
	}
}

// variantsJob returns a job whose release has pruned variants. If student is not empty, the job
// uses that student architecture.
func variantsJob(t *testing.T, schema, architecture, student string) *choirv1.JobSpec {
	t.Helper()
	algorithm, err := jobspec.Encode(&fedavg.Settings{
		Architecture: model.Architecture{Name: architecture}})
	if err != nil {
		t.Fatal(err)
	}
	spec := &choirv1.JobSpec{Name: "job", Model: "toy", Schema: []byte(schema), Algorithm: algorithm,
		WeightCap: 1, PrunePercent: 50, StudentRows: 64, StudentEpochs: 2, StudentTemperature: 2,
		Protocol: 2}
	if student != "" {
		if spec.Student, err = json.Marshal(model.Architecture{Name: student}); err != nil {
			t.Fatal(err)
		}
	}
	return spec
}

// statisticsOf returns the statistics of two rows whose values are all 1, which is valid for every
// column.
func statisticsOf(t *testing.T, schema *schemas.Schema) *schemas.Statistics {
	t.Helper()
	rows := []schemas.Row{make(schemas.Row, schema.Values()), make(schemas.Row, schema.Values())}
	for i := range rows[0] {
		rows[0][i], rows[1][i] = 1, 1
	}
	st, err := schemas.NewStatistics(schema, schemas.Collect(schema, rows))
	if err != nil {
		t.Fatal(err)
	}
	return st
}

// Hundreds of one-hot inputs make the squared error so steep that SGD diverges without clipping.
func TestStudentOfManyInputsTakesClippedSteps(t *testing.T) {
	s := schemas.Schema{Name: "shop", Unit: "order", Label: "price",
		Columns: []schemas.Column{{Name: "price", Kind: schemas.Numeric, Max: 9, Required: true}}}
	for i := range 400 {
		s.Columns = append(s.Columns, schemas.Column{Name: fmt.Sprint("has", i), Kind: schemas.Boolean})
	}
	for _, clip := range []float64{0, 1} {
		spec := variantsJob(t, string(s.Encode()), "mlp", "")
		spec.StudentRate, spec.StudentRows, spec.StudentEpochs = 1, 1000, 1
		spec.Algorithm, _ = jobspec.Encode(&fedavg.Settings{Inputs: schemas.InputsPiecewise,
			Architecture: model.Architecture{Name: "wide-deep"}, Local: fedavg.LocalSettings{Clip: clip}})
		p, err := ParseJob(spec, &Config{})
		if err != nil {
			t.Fatal(err)
		}
		rows := []schemas.Row{make(schemas.Row, 401)}
		stats, err := schemas.NewStatistics(p.Schema, schemas.Collect(p.Schema, rows))
		if err != nil {
			t.Fatal(err)
		}
		made := variants.Builder{Job: p.Job, Spec: p.spec,
			Float: p.firstModel(stats, nil)}
		student, err := made.Build(t.Context(), model.VariantStudent)
		if tame := err == nil && max(slices.Max(student.Params), -slices.Min(student.Params)) < 5; tame !=
			(clip > 0) {
			t.Errorf("clip %v: the parameters stay small: %v; %v", clip, tame, err)
		}
	}
}
