package boosters_test

import (
	"cmp"
	"compress/gzip"
	"encoding/json"
	"math"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"choir.example/internal/data/schemas"
	"choir.example/internal/testutil/tier"
	"choir.example/model"
	"choir.example/model/internal/boosters"
	"choir.example/model/predict"
)

// samplesDir returns the directory that testdata/make.py wrote the samples to.
func samplesDir() string { return cmp.Or(tier.Setting("SAMPLES"), "testdata") }

// sample is a model file in a library's native format, with rows and the library's predictions for
// them.
type sample struct {
	File    string
	Schema  *schemas.Schema
	Codes   []string
	Rows    []map[string]any
	Answers [][]float64
}

// samples returns the samples written by make.py, followed by those written by releases.py.
func samples(t testing.TB) []sample {
	t.Helper()
	all := readSamples(t, filepath.Join(samplesDir(), "samples.json.gz"))
	if len(all) < 24 {
		t.Fatalf("%d samples", len(all))
	}
	for _, name := range []string{"xgboost-2.1.4", "xgboost-3.4.1", "lightgbm-3.3.5",
		"lightgbm-4.7.0"} {
		all = append(all, readSamples(t, "testdata/"+name+".json.gz")...)
	}
	return all
}

func readSamples(t testing.TB, path string) (all []sample) {
	t.Helper()
	file, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	text, err := gzip.NewReader(file)
	if err == nil {
		err = json.NewDecoder(text).Decode(&all)
	}
	if err != nil || len(all) == 0 {
		t.Fatalf("%d samples: %v", len(all), err)
	}
	return all
}

func (s sample) imported() (*model.Model, error) {
	first, second := make(schemas.Row, s.Schema.Values()), make(schemas.Row, s.Schema.Values())
	second[s.Schema.LabelPlace()] = 1
	return model.ImportONNX([]byte(s.File),
		model.ONNXSource{Schema: s.Schema, Rows: []schemas.Row{first, second}, Codes: s.Codes})
}

func (s sample) release() (*predict.Release, error) {
	m, err := s.imported()
	if err != nil {
		return nil, err
	}
	file, err := m.Export()
	if err != nil {
		return nil, err
	}
	return predict.Load(file)
}

// numbers returns a prediction's value or probabilities, in the form that the libraries use.
func numbers(a predict.Answer) []float64 {
	for _, out := range a.Outputs {
		switch out.Name {
		case "probability":
			return []float64{1 - out.Numbers[0], out.Numbers[0]}
		case "probabilities", "value":
			return out.Numbers
		}
	}
	return nil
}

func TestRawValuesGetTheLibrariesAnswers(t *testing.T) {
	for i, s := range samples(t) {
		release, err := s.release()
		if err != nil {
			t.Errorf("sample %d: %v", i, err)
			continue
		}
	rows:
		for k, row := range s.Rows {
			answer, err := release.Predict(row, predict.Options{})
			got := numbers(answer)
			for class, want := range s.Answers[k] {
				if err != nil || !(math.Abs(got[class]-want) <= 1e-5*max(1, math.Abs(want))) {
					t.Errorf("sample %d: %v gets %v, want %v: %v", i, row, got, s.Answers[k], err)
					break rows
				}
			}
		}
		if _, err := model.ImportONNX([]byte(s.File), model.ONNXSource{}); err != nil {
			t.Errorf("sample %d, without a schema: %v", i, err)
		}
	}
}

func TestWhatCannotBeReadIsNamed(t *testing.T) {
	all := samples(t)
	for _, c := range []struct{ old, new, want string }{
		{`"name":"binary:logistic"`, `"name":"rank:ndcg"`, "the objective rank:ndcg is not supported"},
		{`"name":"gbtree"},"learner_m`, `"name":"gblinear"},"learner_m`, "the booster gblinear"},
		{`"num_target":"1"`, `"num_target":"2"`, "multiple targets"},
		{`"size_leaf_vector":"1"`, `"size_leaf_vector":"3"`, "multi_output_tree"},
		{`"left_children":\[1,`, `"left_children":[0,`, "a tree is malformed"},
		{`"unit price"`, `"cost"`, `has no columns for the model's inputs ["cost"]`},
		{`\[98,111,110,`, `[-61,-87,110,`, "non-ASCII characters"},
		{`^{"learner"`, "{L\x00\x00\x00\x00\x00\x00\x00\x07learner", "ends in .json"},
		{`objective=regression\n`, "objective=regression sqrt\n", "regression sqrt is not supported"},
		{`objective=multiclass `, "objective=multiclassova ", "multiclassova"},
		{`is_linear=0`, "is_linear=1", "linear_tree"},
		{`"trees":\[`, `"trees":[` + strings.Repeat("{},", 1e5), "more JSON objects"},
		{`cat_threshold=`, "cat_threshold=" + strings.Repeat("-1 ", 1<<17+1), "this many categories"},
		{`cat_threshold=`, "cat_threshold=" + strings.Repeat("-1 ", 1<<14), "this many categories"},
		{`\nend of trees`, strings.Repeat("\nTree", 1e4) + "\nend of trees", "empty trees"},
		{`end of trees`, "", "it is truncated"},
		{`left_child=1 `, "left_child=0 ", "a tree is malformed"},
		{`pandas_categorical:\[\[`, `pandas_categorical:[["red"], [`,
			`no column matches the model's categories ["red"]`},
	} {
		old, tried := regexp.MustCompile(c.old), false
		for _, s := range all {
			if tried || !old.MatchString(s.File) {
				continue
			}
			s.File, tried = old.ReplaceAllLiteralString(s.File, c.new), true
			if _, err := s.imported(); err == nil || !strings.Contains(err.Error(), c.want) {
				t.Errorf("%.80s: error %v, want %q", c.new, err, c.want)
			}
		}
		if !tried {
			t.Errorf("no sample has %s", c.old)
		}
	}
}

// BenchmarkWholePrediction is run by bench/booster.py, which writes the input file.
func BenchmarkWholePrediction(b *testing.B) {
	text, err := os.ReadFile(filepath.Join(samplesDir(), "timed.json"))
	if err != nil {
		tier.Unsupported(b, "run bench/booster.py")
	}
	var s sample
	if err := json.Unmarshal(text, &s); err != nil {
		b.Fatal(err)
	}
	release, err := s.release()
	if err != nil {
		b.Fatal(err)
	}
	for i := 0; b.Loop(); i++ {
		row := i % len(s.Rows)
		answer, err := release.Predict(s.Rows[row], predict.Options{})
		if err != nil || math.Abs(answer.Outputs[0].Numbers[0]-s.Answers[row][0]) > 1e-5 {
			b.Fatalf("row %d gets %v, want %v: %v", row, answer, s.Answers[row], err)
		}
	}
}

func FuzzRead(f *testing.F) {
	all := samples(f)
	for i, s := range all[:6] {
		f.Add(s.File, i)
	}
	f.Fuzz(func(t *testing.T, file string, i int) {
		s := all[uint(i)%uint(len(all))]
		s.File = file
		boosters.CompatibilityWarnings([]byte(file))
		if release, err := s.release(); err == nil {
			_, _ = release.Predict(s.Rows[0], predict.Options{}) // only check that it does not panic
		}
	})
}
