package compression

import (
	"encoding/json"
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/modelfile"
	"choir.example/internal/testutil/tier"
)

type shown struct {
	Rows     int
	Variants []struct {
		Name, File string
		Bytes      int
		Metrics    map[string]float64
		Agreement  float64
		Latency    float64 `json:"latency_seconds"`
		Cure       string
		Passes     *bool
	}
}

func run(t *testing.T, c Command) (r shown, talk string, err error) {
	t.Helper()
	var out, said strings.Builder
	c.Output = "json"
	if err = c.Run(t.Context(), &cli.Terminal{Out: &out, Err: &said}); err == nil {
		err = json.Unmarshal([]byte(out.String()), &r)
	}
	return r, said.String(), err
}

// ring is a teacher that no linear model can follow: it gives the distance from a centre, and a
// logit of whether a point lies inside a circle.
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

func lines(t *testing.T, all []string) string {
	return write(t, "file.csv", strings.Join(all, "\n")+"\n")
}

func ringSchema(t *testing.T, label string) string {
	return write(t, "s.yaml", "{name: s, unit: point, label: y, columns: [{name: y, "+label+"}, "+
		"{name: a, kind: numeric, min: 0, max: 1000}, {name: b, kind: numeric, min: 0, max: 1}]}")
}

func TestAnyTeacher(t *testing.T) {
	rows, unlabelled, logits, numbers := ring(1000, func(d float64) any { return d < .4 })
	yes, number := ringSchema(t, "kind: boolean"), ringSchema(t, "kind: numeric, min: 0, max: 500")
	for _, c := range []struct {
		name, schema  string
		rows, outputs []string
		gated         bool
	}{{"labels", yes, rows, logits, true}, {"no labels", yes, unlabelled, logits, false},
		{"numbers", number, unlabelled, numbers, false}} {
		r, _, err := run(t, Command{Schema: c.schema,
			StudentFlags: StudentFlags{Public: lines(t, c.rows), TeacherOutputs: lines(t, c.outputs)}})
		if err != nil || r.Rows != 200 || len(r.Variants) != 3 {
			t.Fatalf("%s: %+v, %v", c.name, r, err)
		}
		for _, v := range r.Variants[1:] {
			if v.Agreement < .96 || v.Latency <= 0 || (v.Passes != nil && *v.Passes) != c.gated ||
				(v.Metrics["auc"] > .98) != c.gated {
				t.Errorf("%s: %+v", c.name, v)
			}
		}
	}
	_, _, err := run(t, Command{Schema: yes, Validation: lines(t, rows),
		StudentFlags: StudentFlags{TeacherOutputs: lines(t, slices.Concat(logits[1:], logits[:1]))}})
	if err == nil || !strings.Contains(err.Error(), "no better than chance") {
		t.Errorf("outputs that are one row off: %v", err)
	}
}

// A teacher that answers at random can only be learnt by heart, which held-out rows expose.
func TestStudentIsMeasuredOnOtherRows(t *testing.T) {
	_, rows, _, _ := ring(100, func(float64) any { return true })
	rng, outputs := rand.New(rand.NewPCG(3, 4)), make([]string, 100)
	for i := range outputs {
		outputs[i] = fmt.Sprint(100 + 100*rng.Float64())
	}
	r, _, err := run(t, Command{Schema: ringSchema(t, "kind: numeric, min: 0, max: 500"),
		StudentFlags: StudentFlags{Public: lines(t, rows), TeacherOutputs: lines(t, outputs),
			Student: "64,64"}})
	if err != nil || r.Rows != 20 || r.Variants[1].Agreement > .1 {
		t.Errorf("%+v, %v", r, err)
	}
}

// stripes returns images of 6 × 6 pixels with a bright row or column, and a teacher's answers.
func stripes(n int, seed uint64) (rows, outputs []string) {
	rng, header := rand.New(rand.NewPCG(seed, 1)), "y"
	for k := range 36 {
		header += fmt.Sprint(",p", k)
	}
	rows = []string{header}
	for i := range n {
		row, at := []string{"across", "down"}[i%2], rng.IntN(6)
		for k := range 36 {
			row += fmt.Sprint(",", rng.IntN(50)+200*int(indicator([]int{k / 6, k % 6}[i%2] == at)))
		}
		rows, outputs = append(rows, row), append(outputs, []string{"0.99,0.01", "0.01,0.99"}[i%2])
	}
	return rows, outputs
}

func TestImages(t *testing.T) {
	tier.Long.Require(t)
	rows, outputs := stripes(300, 1)
	schema := write(t, "s.yaml", "{name: s, unit: image, label: y, image: [6, 6], "+
		"columns: [{name: y, kind: category, categories: [across, down]}]}")
	first, _, err := run(t, Command{Out: t.TempDir(), Schema: schema,
		StudentFlags: StudentFlags{Public: lines(t, rows), TeacherOutputs: lines(t, outputs)}})
	if err != nil {
		t.Fatal(err)
	}
	others, _ := stripes(400, 2)
	c := Command{File: first.Variants[1].File, Validation: lines(t, others), Prune: 30}
	for _, want := range []struct {
		public, student, talk string
		rows, variants        int
	}{{"", "", "learns from 200 validation rows", 200, 5},
		{c.Validation, "", "learns from 200 validation rows", 200, 5},
		{lines(t, others), "8", "400 of 400 different validation rows are public", 400, 5},
		{lines(t, rows), "", "", 400, 5}, {"", "none", "", 400, 3}} {
		c.Public, c.Student, c.Out = want.public, want.student, t.TempDir()
		r, talk, err := run(t, c)
		if err != nil || r.Rows != want.rows || len(r.Variants) != want.variants ||
			!strings.Contains(talk, want.talk) {
			t.Fatalf("%+v: %+v, %q, %v", want, r, talk, err)
		}
		for _, v := range r.Variants {
			m, err := modelfile.Read(v.File, io.Discard)
			if err != nil || m.Variant != v.Name || want.student == "" && !*v.Passes {
				t.Errorf("%+v: %+v, %v", want, v, err)
			}
		}
	}
	if _, _, err := run(t, c); err == nil || !strings.Contains(err.Error(), "exists") {
		t.Errorf("the files are there already: %v", err)
	}
}
