package classic

import (
	"encoding/json"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"choir.example/internal/job/family"
	"choir.example/internal/testutil/python"
	"choir.example/internal/testutil/tier"
	"choir.example/model/internal/families"
	"choir.example/model/internal/onnxfile"
)

// fullSize returns a directory with the full-size graphs. It exports them, unless they are already
// in the subdirectory classic of CHOIR_TEST_MODELS.
func fullSize(t testing.TB) string {
	if dir := tier.Setting("MODELS"); dir != "" {
		return filepath.Join(dir, "classic")
	}
	dir := t.TempDir()
	out, err := exec.CommandContext(t.Context(), python.With(t, "skl2onnx,onnxmltools"),
		"testdata/make.py", dir, "--full").CombinedOutput()
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	return dir
}

// sample is a graph with rows, and onnxruntime's predictions for them.
type sample struct {
	name    string
	file    []byte
	Rows    [][]*float32
	Answers [][]float64
	Classes []string
}

func load(t testing.TB, dir, name string) sample {
	s := sample{name: name}
	text, err := os.ReadFile(filepath.Join(dir, name+".json"))
	if err == nil {
		err = json.Unmarshal(text, &s)
	}
	if err == nil {
		s.file, err = os.ReadFile(filepath.Join(dir, name+".onnx"))
	}
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// samples returns the samples in dir that can be imported.
func samples(t testing.TB, dir string) (all []sample) {
	paths, _ := filepath.Glob(filepath.Join(dir, "*.onnx"))
	for _, path := range paths {
		if name := strings.TrimSuffix(filepath.Base(path), ".onnx"); !strings.HasPrefix(name, "refused") {
			all = append(all, load(t, dir, name))
		}
	}
	if len(all) < 30 {
		t.Fatalf("%d graphs in %s; write them with testdata/make.py", len(all), dir)
	}
	return all
}

func (s sample) graph(t testing.TB) *onnxfile.Graph {
	g, err := onnxfile.Read(s.file, nil)
	if err != nil {
		t.Fatal(err)
	}
	return g
}

func (s sample) numbers() bool { return strings.HasSuffix(s.name, "number") }

func (s sample) inputs() (x []float32) {
	for _, v := range slices.Concat(s.Rows...) {
		x = append(x, missing)
		if v != nil {
			x[len(x)-1] = *v
		}
	}
	return x
}

func columnsOf(width int) []Column {
	columns := make([]Column, width)
	for i := range columns {
		columns[i].Name = fmt.Sprint("x", i)
	}
	columns[3].Categories = []string{"ulm", "bonn", "jena", "kiel"}
	return columns
}

func predictor(m Model) (p family.Predictor, outputs int, err error) {
	m.Spec.Loss = "squared"
	c, err := families.Compile(m.Spec)
	switch {
	case err != nil:
		return nil, 0, err
	case c.Size != len(m.Params):
		panic(fmt.Sprintf("%d parameters, want %d", len(m.Params), c.Size))
	}
	return c.Predictor(m.Params), c.Output[0], nil
}

// like converts one row of model outputs to the form that the original graph outputs.
func (s sample) like(out []float32) (answers []float64) {
	z := float64(out[0])
	switch {
	case s.numbers() || len(s.Answers[0]) == 1:
		return []float64{z}
	case strings.HasSuffix(s.name, "scores"):
		return []float64{-z, z}
	case len(out) == 1:
		out = []float32{0, out[0]}
	}
	var sum float64
	for _, v := range out {
		sum += math.Exp(float64(v))
	}
	for _, v := range out {
		answers = append(answers, math.Exp(float64(v))/sum)
	}
	return answers
}

func TestAgreesWithOnnxruntime(t *testing.T) { agree(t, "testdata") }

func TestFullSize(t *testing.T) {
	tier.Graphs.Require(t)
	agree(t, fullSize(t))
}

func agree(t *testing.T, dir string) {
	for _, s := range samples(t, dir) {
		t.Run(s.name, func(t *testing.T) {
			m, err := Import(s.graph(t), columnsOf(len(s.Rows[0])), s.numbers())
			if err != nil {
				t.Fatal(err)
			}
			if len(s.Classes) > 0 && !slices.Equal(m.Classes, s.Classes) {
				t.Errorf("classes %q, want %q", m.Classes, s.Classes)
			}
			p, outputs, err := predictor(m)
			if err != nil {
				t.Fatal(err)
			}
			out := make([]float32, len(s.Rows)*outputs)
			x := s.inputs()
			for i, v := range x {
				gap, ok := m.MissingInputs[fmt.Sprint("x", i%len(s.Rows[0]))]
				if ok && v != v {
					x[i] = gap
				}
			}
			p.Predict(x, out)
			var worst, size float64
			for i, want := range s.Answers {
				for k, got := range s.like(out[i*outputs:][:outputs]) {
					worst, size = max(worst, math.Abs(got-want[k])), max(size, math.Abs(want[k]))
				}
			}
			t.Logf("%.1e of the largest answer", worst/size)
			if !(worst <= 1e-4*size) {
				t.Error("want at most 1e-4")
			}
		})
	}
}

func TestRefusals(t *testing.T) {
	set := func(name string, a onnxfile.Attribute) func(*onnxfile.Graph, []Column) {
		return func(g *onnxfile.Graph, _ []Column) { g.Nodes[0].Attributes[name] = a }
	}
	text := func(s string) onnxfile.Attribute {
		return onnxfile.Attribute{Kind: onnxfile.KindString, Strings: []string{s}}
	}
	first := func(name string, v int64) func(*onnxfile.Graph, []Column) {
		return func(g *onnxfile.Graph, _ []Column) { g.Nodes[0].Ints(name)[0] = v }
	}
	for _, c := range []struct {
		name, want string
		edit       func(*onnxfile.Graph, []Column)
	}{
		{"refused-bagged", "not a supported form of class logits or probabilities", nil},
		{"refused-rotated", "trees can only read individual columns", nil},
		{"refused-isotonic", "unsupported operators: ", nil},
		{"refused-steps", "Pow (", nil},
		{"refused-steps", "Less (", nil},
		{"xgboost-number", "post_transform is PROBIT", set("post_transform", text("PROBIT"))},
		{"xgboost-number", "aggregate_function is MAX", set("aggregate_function", text("MAX"))},
		{"xgboost-number", "the label is numeric", set("post_transform", text("SOFTMAX"))},
		{"xgboost-two", "too deep", first("nodes_truenodeids", 0)},
		{"xgboost-two", "the trees are malformed", first("nodes_falsenodeids", 999)},
		{"xgboost-two", "uses feature 4, but there are only 4 features", first("nodes_featureids", 4)},
		{"xgboost-two", "the leaf weights of this binary classifier are ambiguous",
			first("class_ids", 1)},
		{"xgboost-two", "expects 5 input values, but the schema has 4",
			func(g *onnxfile.Graph, _ []Column) { g.Inputs[0].Shape[1]++ }},
		{"columns-forest", `has no columns for the model's inputs ["x1" "x2"]`,
			func(_ *onnxfile.Graph, c []Column) { c[1].Name, c[2].Name = "y", "z" }},
		{"columns-forest", "declare column x3 as a category",
			func(_ *onnxfile.Graph, c []Column) { c[3].Categories = nil }},
		{"columns-forest", "none of the categories of column x3 match",
			func(_ *onnxfile.Graph, c []Column) { c[3].Categories = []string{"Ulm"} }},
	} {
		s, columns := load(t, "testdata", c.name), columnsOf(4)
		g := s.graph(t)
		if c.edit != nil {
			c.edit(g, columns)
		}
		if _, err := Import(g, columns, s.numbers()); !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%s: %v, want %q", c.name, err, c.want)
		}
	}
}

func TestInputsHaveTheNamesThatSkl2onnxGivesToColumns(t *testing.T) {
	r := graphReader{columns: []Column{{Name: "Unit Price"}, {Name: "1st größe (€)"}, {Name: "a b"},
		{Name: "a-b"}, {Name: "c d"}, {Name: "c_d"}}}
	places := r.offsetsByName()
	wanted := map[string]int{"Unit_Price": 0, "_1st_größe____": 1, "a_b": -1, "c_d": 5}
	for name, want := range wanted {
		if at, ok := places[name]; ok != (want >= 0) || ok && at != want {
			t.Errorf("%s is column %d (%v), want %d", name, at, ok, want)
		}
	}
}

// A split on a scaled feature takes the same branch as the original graph, even for values next to
// the threshold.
func TestCutsAreExact(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	random := func() float32 { return float32(rng.NormFloat64() * math.Pow(10, 8*rng.Float64()-4)) }
	for range 500 {
		f := feature{steps: []step{{"Sub", random()}, {"Mul", random()}}}
		v := f.eval(random())
		below, upTo := f.breakpoints(v)
		after := func(x float32) float32 { return math.Nextafter32(x, math.MaxFloat32) }
		if f.eval(below) == v || f.eval(after(below)) != v || f.eval(upTo) != v ||
			f.eval(after(upTo)) == v {
			t.Fatalf("%v is %v between %v and %v", f.steps, v, below, upTo)
		}
	}
}

// exercise tries to import arbitrary bytes, and makes a prediction if the import succeeds.
func exercise(file []byte, numbers bool) {
	g, err := onnxfile.Read(file, nil)
	if err != nil {
		return
	}
	m, err := Import(g, columnsOf(4), numbers)
	if err != nil {
		return
	}
	if p, outputs, err := predictor(m); err == nil {
		p.Predict([]float32{1, missing, -3, 2}, make([]float32, outputs))
	}
}

func FuzzImport(f *testing.F) {
	for _, s := range samples(f, "testdata") {
		f.Add(s.file, s.numbers())
	}
	f.Fuzz(func(_ *testing.T, file []byte, numbers bool) { exercise(file, numbers) })
}

func TestDamagedFilesDoNotPanic(t *testing.T) {
	tier.Long.Require(t)
	rng := rand.New(rand.NewPCG(3, 4))
	for _, s := range samples(t, "testdata") {
		for range 200 {
			file := slices.Clone(s.file)
			file[rng.IntN(len(file))] = byte(rng.IntN(1 << (1 + rng.IntN(8))))
			exercise(file, s.numbers())
		}
	}
}

// BenchmarkOneRow times each full-size model on single rows.
func BenchmarkOneRow(b *testing.B) {
	for _, s := range samples(b, fullSize(b)) {
		b.Run(s.name, func(b *testing.B) {
			width, x := len(s.Rows[0]), s.inputs()
			m, err := Import(s.graph(b), columnsOf(width), s.numbers())
			if err != nil {
				b.Fatal(err)
			}
			p, outputs, _ := predictor(m)
			out := make([]float32, outputs)
			for i := 0; b.Loop(); i++ {
				p.Predict(x[i%len(s.Rows)*width:][:width], out)
			}
		})
	}
}

func TestRoundedThresholdsAreFound(t *testing.T) {
	for name, want := range map[string]string{
		"scaled-two": "is scaled before the trees", "columns-forest": "is scaled before the trees",
		"lightgbm-two": "LightGBM's thresholds", "lightgbm-number": "LightGBM's thresholds",
		"forest-two": "", "filled-forest-two": "", "xgboost-two": "", "columns-logistic": "",
	} {
		s := load(t, "testdata", name)
		m, err := Import(s.graph(t), columnsOf(len(s.Rows[0])), s.numbers())
		if err != nil || !strings.Contains(m.Rounding, want) || (m.Rounding == "") != (want == "") {
			t.Errorf("%s: %q, %v; want %q", name, m.Rounding, err, want)
		}
	}
}

func TestBoostingFromSkl2onnxAssumesFloat32(t *testing.T) {
	for _, s := range samples(t, "testdata") {
		m, _ := Import(s.graph(t), columnsOf(len(s.Rows[0])), s.numbers())
		isBoosted := strings.HasPrefix(s.name, "hist-") || strings.HasPrefix(s.name, "boosting-")
		if (m.Assumption != "") != isBoosted {
			t.Errorf("%s: %q", s.name, m.Assumption)
		}
	}
}

func TestAFeatureWithTwoValuesHasNoTies(t *testing.T) {
	scaled := feature{steps: []step{{"Mul", 3}}}
	imputed := feature{steps: []step{{opImpute, -1}, {"Mul", 3}}}
	flag := Column{Boolean: true}
	if !scaled.hasTwoValues(flag) || imputed.hasTwoValues(flag) || scaled.hasTwoValues(Column{}) ||
		scaled.hasTwoValues(Column{Categories: []string{"a", "b", "c"}}) {
		t.Fail()
	}
}
