package csource

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"
	"unicode"

	"choir.example/internal/data/schemas"
	"choir.example/internal/testutil/python"
	"choir.example/internal/testutil/tier"
	"choir.example/model"
	"choir.example/model/predict"
)

// This file tests the ONNX export from Python, using the same models as the tests of the C export.

var (
	question = schemas.Column{Name: "question", Kind: schemas.Text, Length: 40, Buckets: 500, Words: 3,
		Characters: 5, Seed: 1<<63 + 7}
	questions = []string{"Where's my PARCEL?", " it’s 20% off: £5+tax ", "我的包裹在哪里？ カード", "???",
		"cafe\u0301 İSTANBUL ΟΔΟΣ 👍🏽", "'a''b' x\ufffdy\x1cz\x1f"}
	histories = []schemas.Column{{Name: "seen", Kind: schemas.Sequence, Length: 3, Max: 9},
		{Name: "bought", Kind: schemas.Sequence, Length: 2, Max: 3, Of: "sku", By: "shop"}}
)

// runPython runs a script that can import the Python package choir. The script reads and writes
// JSON.
func runPython(t *testing.T, needs, script string, in, out any) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), python.With(t, needs), "-B", "-c", script)
	cmd.Env = append(os.Environ(), "PYTHONPATH=../../python")
	cmd.Stdin, cmd.Stderr = bytes.NewReader(must(json.Marshal(in))), t.Output()
	answer, err := cmd.Output()
	if err == nil {
		err = json.Unmarshal(answer, out)
	}
	if err != nil {
		t.Fatal(err)
	}
}

// requestValue returns a random request value for a column. The value is often missing or unknown.
func requestValue(c *schemas.Column, rng *rand.Rand) any {
	either := func(values ...any) any { return values[rng.IntN(len(values))] }
	switch {
	case c.Kind == schemas.Time || c.Min > 1e9 || !c.Required && rng.IntN(5) == 0:
		return nil
	case c.Kind == schemas.Text:
		return questions[rng.IntN(len(questions))]
	case c.Kind == schemas.Sequence && c.Of != "":
		return either([]any{"s1", "s2", "new"}, []any{"s3"}, "s2 s3 s1")
	case c.Kind == schemas.Sequence:
		return either([]any{4, 2, 77, 9}, []any{5}, "1 2")
	case c.Hashed:
		return either("u1", " Jose\u0301", 77, "77.0", "77,0", "77,000", "77.000", "1234,000",
			"a \u00a0b", int64(1<<62+1))
	case len(c.Categories) > 0:
		known := c.Categories[rng.IntN(len(c.Categories))]
		return either(known, known, " "+known, "unknown", "Ko\u0308ln")
	case c.Kind == schemas.Boolean:
		return either(true, false, "true", 0)
	case c.Min != 0 && rng.IntN(5) == 0:
		return c.Max + 5
	}
	return float64(float32(draw(c, rng)))
}

func TestPythonFeedsExports(t *testing.T) {
	tier.Python.Require(t)
	python.With(t, "numpy,onnxruntime")
	all := models(t)
	delete(all, "hostile")  // its names cannot be encoded in protobuf
	delete(all, "refusing") // an ONNX graph cannot reject input
	s := schemaOf(classes, idColumns, plainColumns, histories, []schemas.Column{question})
	all["texts"] = modelOfTexts(s)
	filled := newModel(schemaOf(boolean, plainColumns), schemas.InputsRaw, perceptron)
	all["raw"] = filled
	for _, c := range filled.Schema.Columns[1:] {
		if c.Kind == schemas.Numeric || c.Kind == schemas.Boolean {
			own := *filled
			own.Statistics = schemas.WithGaps(filled.Statistics, map[string]float32{c.Name: 1})
			all[fmt.Sprint("a gap in ", c.Kind)] = &own
		}
	}
	type run struct {
		File string
		Rows []map[string]any
	}
	runs, rng := map[string]run{}, rand.New(rand.NewPCG(3, 4))
	for _, name := range slices.Sorted(maps.Keys(all)) {
		m, r := all[name], run{File: filepath.Join(t.TempDir(), "model.onnx")}
		// Some models do not need the MissingBooleans option, because they treat a missing boolean
		// as false.
		option := m.Schema.Inputs() != schemas.InputsStandard && name != "raw" &&
			name != "a gap in numeric"
		file := must(m.ONNXWith(model.ONNXOptions{MissingBooleans: option}))
		if err := os.WriteFile(r.File, file, 0o600); err != nil {
			t.Fatal(err)
		}
		for range 60 {
			row := map[string]any{}
			for _, c := range m.Schema.Columns[1:] {
				row[c.Name] = requestValue(&c, rng)
			}
			r.Rows = append(r.Rows, row)
		}
		runs[name] = r
	}
	var got map[string][][]float64
	runPython(t, "numpy,onnxruntime", `
import json, sys, onnxruntime
from choir.exports import feed
def answers(File, Rows):
    session = onnxruntime.InferenceSession(File)
    name = session.get_outputs()[1].name
    return session.run([name], feed(session, Rows))[0].reshape(len(Rows), -1).tolist()
json.dump({name: answers(**run) for name, run in json.load(sys.stdin).items()}, sys.stdout)
`, runs, &got)
	for name, r := range runs {
		release := must(predict.Load(must(all[name].Encode())))
		tolerance := 1e-4
		if all[name].Quantised != nil { // an input may be rounded in the other direction
			tolerance = 1e-2
		}
		near := func(a, b float64) bool { return math.Abs(a-b) <= tolerance*max(1, math.Abs(b)) }
		for i, row := range r.Rows {
			answer := must(release.Predict(row, predict.Options{}))
			want := answer.Outputs[0].Numbers
			if want == nil { // the label comes before the probabilities
				want = answer.Outputs[1].Numbers
			}
			if !slices.EqualFunc(got[name][i], want, near) {
				t.Errorf("%s answers %v for %v, want %v", name, got[name][i], row, want)
				break
			}
		}
	}
}

// modelOfTexts returns a network with random parameters that reads every kind of column.
func modelOfTexts(s *schemas.Schema) *model.Model {
	s = must(s.WithInputs(schemas.InputsPiecewise))
	row := make(schemas.Row, s.Values())
	for i := range s.Columns {
		from, _ := s.Place(s.Columns[i].Name)
		row[from] = s.Columns[i].Min
	}
	network := must(must(wideDeep.For(s).Spec(s.Input(), s.Classes(), s.Tables()...)).Compile())
	m := &model.Model{Name: s.Name, Variant: model.VariantFloat32, Network: network, Schema: s,
		Statistics: must(schemas.NewStatistics(s, schemas.Collect(s, []schemas.Row{row}))),
		Params:     network.Initial(1)}
	rng := rand.New(rand.NewPCG(5, 6))
	for i := range m.Params {
		m.Params[i] += float32(rng.NormFloat64() * .2)
	}
	return m
}

// The Python package tokenises and hashes text as choir does, for the Unicode characters that both
// Python and Go support.
func TestPythonHashesTexts(t *testing.T) {
	tier.Programs.Require(t)
	var got map[string][]float32
	runPython(t, "json", `
import json, sys, unicodedata
from choir.hashing import text_ids, tidy
column, texts = json.load(sys.stdin)
known = [c for c in map(chr, range(0x20000)) if unicodedata.category(c) not in ("Cn", "Cs", "Co")]
known = [c for i, c in enumerate(known) if unicodedata.category(c) != "Lo" or i % 40 == 0]
texts += ["a" + "b".join(known[i:i + 8]) for i in range(0, len(known), 8)]
json.dump({tidy(text): text_ids(text, column) for text in texts}, sys.stdout)
`, []any{question, questions}, &got)
	if len(got) < 1000 {
		t.Fatalf("only %d texts", len(got))
	}
	tokeniser := schemas.Tokeniser{Buckets: question.Buckets, Words: question.Words,
		Characters: question.Characters, Seed: question.Seed}
	want := make([]float32, question.Length)
	for text, ids := range got {
		if slices.ContainsFunc([]rune(text), unassigned) {
			continue
		}
		tokeniser.IDs(text, want)
		if !slices.Equal(ids, want) {
			t.Errorf("%+q: %v, want %v", text, ids, want)
		}
	}
}

// unassigned reports whether a character is missing from Go's Unicode tables.
func unassigned(r rune) bool {
	return !unicode.In(r, unicode.L, unicode.M, unicode.N, unicode.P, unicode.S, unicode.Z,
		unicode.Cc, unicode.Cf)
}

func TestExportWithMissingBooleansComesBack(t *testing.T) {
	m := newModel(schemaOf(boolean, plainColumns), schemas.InputsPiecewise, perceptron)
	file := must(m.ONNXWith(model.ONNXOptions{MissingBooleans: true}))
	if bytes.Equal(file, must(m.ONNX())) {
		t.Error("the option changes nothing")
	}
	if back := must(model.ImportONNX(file, model.ONNXSource{})); !slices.Equal(back.Params, m.Params) {
		t.Error("the parameters differ")
	}
}
