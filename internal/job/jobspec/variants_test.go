package jobspec

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"choir.example/fedavg"
	"choir.example/internal/data/samples"
	"choir.example/model"
	choirv1 "choir.example/proto/choir/v1"
)

const questions = `{"name":"shop","unit":"question","label":"topic","columns":[{"name":"text","kind":"text","length":8,"buckets":64,"words":1},{"name":"topic","kind":"category","categories":["price","time","other"]}]}`

// release returns a job that releases a model of the given architecture and schema.
func release(t *testing.T, schema string, a, student model.Architecture) *choirv1.JobSpec {
	t.Helper()
	spec := tensors(t, fedavg.Settings{Architecture: a})
	spec.Schema, spec.Examples, spec.Publish = []byte(schema), nil, ""
	if student.Name != "" || student.Layers != nil {
		var err error
		if spec.Student, err = json.Marshal(student); err != nil {
			t.Fatal(err)
		}
	}
	return spec
}

var (
	mlp  = model.Architecture{Name: "mlp", Hidden: []int{7}}
	text = model.Architecture{Name: "text"}
	none model.Architecture
)

func TestVariants(t *testing.T) {
	plain, texts := release(t, schema, mlp, none), release(t, questions, text, none)
	for _, c := range []struct {
		spec   *choirv1.JobSpec
		prune  uint32
		public string
		want   string
	}{
		{plain, 0, "", "float32 int8 student student-int8"},
		{plain, 50, "", "float32 int8 pruned-int8 student student-int8"},
		{texts, 0, "", "float32 int8"},
		{texts, 50, "rows", "float32 int8 pruned-int8 student student-int8"},
	} {
		c.spec.PrunePercent, c.spec.Public = c.prune, []byte(c.public)
		if got := Variants(c.spec); !slices.Equal(got, strings.Fields(c.want)) {
			t.Errorf("%v, want %s", got, c.want)
		}
	}
}

// A student has the architecture that the job specifies or, for a text model, the model's
// architecture at half the width.
func TestStudent(t *testing.T) {
	small := model.Architecture{Layers: []model.LayerSpec{
		{Kind: "embedding-bag", Rows: []int{65}, Dim: 3}, {Kind: "dense", Units: 3}}}
	for _, c := range []struct {
		schema     string
		a, student model.Architecture
		dim, units int
	}{
		{schema, mlp, none, 0, 0},
		{schema, mlp, model.Architecture{Name: "mlp", Hidden: []int{3}}, 0, 3},
		{schema, mlp, model.Architecture{Name: "logistic"}, 0, 1},
		{questions, text, none, 32, 0},
		{questions, text, small, 3, 0},
	} {
		spec := release(t, c.schema, c.a, c.student)
		j, err := Parse(spec, nil)
		if err != nil {
			t.Fatal(err)
		}
		s, err := j.Student(spec)
		if err != nil || (s == nil) != (c.dim+c.units == 0) {
			t.Errorf("%+v: %+v, %v", c.student, s, err)
		} else if s != nil && (s.Layers[0].Dim != c.dim || s.Layers[0].Units != c.units) {
			t.Errorf("%+v: %+v", c.student, s)
		}
	}
}

func TestStudentRefused(t *testing.T) {
	for want, c := range map[string]struct {
		schema     string
		a, student model.Architecture
	}{
		"student: name is text, which does not read column age of kind numeric": {schema, mlp, text},
		"student: name is mlp, which does not read column text of kind text":    {questions, text, mlp},
		`student: architecture "mpl"`: {schema, mlp,
			model.Architecture{Name: "mpl"}},
		"student: model: loss: softmax: there is 1 output": {schema, mlp,
			model.Architecture{Name: "mlp", Loss: "softmax"}},
	} {
		spec := release(t, c.schema, c.a, c.student)
		j, err := Parse(spec, nil)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := j.Student(spec); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %s", err, want)
		}
	}
	spec := release(t, schema, mlp, none)
	j, err := Parse(spec, nil)
	if err != nil {
		t.Fatal(err)
	}
	for b, want := range map[string]string{`{"nom":"mlp"}`: "unknown field",
		`{"name": "mlp"}`: "canonical"} {
		spec.Student = []byte(b)
		if _, err := j.Student(spec); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", b, err)
		}
	}
}

// A quality gate compares a student with its model on the same purchases. Older nodes do not
// support the repeats key.
func TestRepeats(t *testing.T) {
	for _, how := range []string{"counts", "neural", "both"} {
		s := fedavg.Settings{Architecture: model.Architecture{Name: "next-item"},
			Head: model.Head{Recommend: how, Repeats: true}}
		spec := tensors(t, s)
		spec.Schema, spec.Examples = (&samples.Purchases{Items: make([]string, 5)}).Schema(2).Encode(), nil
		j, err := Parse(spec, nil)
		if err != nil {
			t.Fatal(err)
		}
		student, err := j.Student(spec)
		if err != nil || !j.Network.Repeats() || !student.Layers[len(student.Layers)-1].Repeats {
			t.Errorf("%s: student %+v, error %v", how, student, err)
		}
	}
	spec := tensors(t, fedavg.Settings{Architecture: text, Head: model.Head{Repeats: true}})
	spec.Schema, spec.Examples = []byte(questions), nil
	if _, err := Parse(spec, nil); err == nil || !strings.Contains(err.Error(),
		"repeats requires a label") {
		t.Errorf("repeats of classes: %v", err)
	}
}
