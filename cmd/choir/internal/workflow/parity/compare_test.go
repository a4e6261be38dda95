package parity

import (
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"os"
	"slices"
	"strings"
	"testing"

	"choir.example/internal/data/schemas"
	"choir.example/internal/usererr"
	"choir.example/model"
)

// sample is a graph exported by another library, with rows and onnxruntime's predictions for them.
type sample struct {
	Config
	graph  []byte
	schema *schemas.Schema
}

func load(t *testing.T, name string, label schemas.Column) *sample {
	t.Helper()
	const dir = "../../../../../model/internal/classic/testdata/"
	graph, err := os.ReadFile(dir + name + ".onnx")
	text, err2 := os.ReadFile(dir + name + ".json")
	var file struct {
		Rows    [][]*float64
		Answers [][]float32
	}
	if err := errors.Join(err, err2, json.Unmarshal(text, &file)); err != nil {
		t.Fatal(err)
	}
	label.Name = "y"
	number := func(name string) schemas.Column {
		return schemas.Column{Name: name, Kind: schemas.Numeric, Min: -1e6, Max: 1e6}
	}
	s := &sample{Config{Predictions: file.Answers}, graph,
		&schemas.Schema{Name: "m", Unit: "row", Label: "y", Columns: []schemas.Column{
			number("x0"), number("x1"), number("x2"),
			{Name: "x3", Kind: schemas.Category, Categories: []string{"101", "205", "310", "422"}}, label}}}
	for i, values := range file.Rows {
		row := schemas.Row{math.NaN(), math.NaN(), math.NaN(), math.NaN(), float64(i % 2)}
		for k, v := range values {
			if v != nil {
				row[k] = *v
			}
		}
		s.Rows, s.Lines = append(s.Rows, row), append(s.Lines, i+2)
	}
	return s
}

func (s *sample) model(t *testing.T) *model.Model {
	t.Helper()
	m, err := model.ImportONNX(s.graph, model.ONNXSource{Schema: s.schema, Rows: s.Rows})
	if err != nil {
		t.Fatal(err)
	}
	return m
}

// change replaces each prediction.
func (s *sample) change(to func(row schemas.Row, prediction []float32) []float32) {
	for i, prediction := range s.Predictions {
		s.Predictions[i] = to(s.Rows[i], prediction)
	}
}

var (
	boolean = schemas.Column{Kind: schemas.Boolean}
	classes = schemas.Column{Kind: schemas.Category, Categories: []string{"0", "1", "2"}}
)

func TestMatchingPredictionsPass(t *testing.T) {
	same := func(_ schemas.Row, p []float32) []float32 { return p }
	for name, c := range map[string]struct {
		graph  string
		label  schemas.Column
		change func(schemas.Row, []float32) []float32
	}{
		"two classes":   {"xgboost-two", boolean, same},
		"three classes": {"lightgbm-three", classes, same},
		"numbers": {"lightgbm-number", schemas.Column{Kind: schemas.Numeric, Min: -99, Max: 99},
			same},
		"out of range": {"lightgbm-number", schemas.Column{Kind: schemas.Numeric, Max: 1}, same},
		"a rounded probability": {"xgboost-two", boolean, func(_ schemas.Row, p []float32) []float32 {
			return []float32{float32(math.Round(1e3*float64(p[1])) / 1e3)}
		}},
		"a logit": {"xgboost-two", boolean, func(_ schemas.Row, p []float32) []float32 {
			return []float32{float32(math.Log(float64(p[1] / p[0])))}
		}},
	} {
		s := load(t, c.graph, c.label)
		s.change(c.change)
		s.Model = s.model(t)
		r, err := Check(s.Config)
		if err != nil || r.Mismatches > 0 || r.Rows != len(s.Rows) || r.Assumptions != nil {
			t.Errorf("%s: %+v, %v", name, r, err)
		}
	}
}

// failure describes a failed check that has a hint. It returns an empty string for any other
// outcome.
func failure(r Result, err error) string {
	if hinted, ok := errors.AsType[*usererr.Hinted](err); ok {
		return hinted.Error() + hinted.Hint
	}
	if err != nil || r.Hint == "" {
		return ""
	}
	return fmt.Sprintf("%d of %d: %s; %s", r.Mismatches, r.Rows, strings.Join(r.Examples, "; "),
		r.Hint)
}

func TestADifferenceNamesRowsAndItsCause(t *testing.T) {
	where := func(differs func(schemas.Row) bool) func(*sample) {
		return func(s *sample) {
			s.change(func(row schemas.Row, p []float32) []float32 {
				if differs(row) {
					return []float32{.98 * p[1]}
				}
				return p[1:]
			})
		}
	}
	each := func(to func(p float64) float64) func(*sample) {
		return func(s *sample) {
			s.change(func(_ schemas.Row, p []float32) []float32 {
				return []float32{float32(to(float64(p[1])))}
			})
		}
	}
	for want, corrupt := range map[string]func(*sample){
		"column x1: predictions differ in rows where this column is empty": where(
			func(row schemas.Row) bool { return math.IsNaN(row[1]) }),
		"the likely cause is column x3: the categories are numbers": where(
			func(row schemas.Row) bool { return row[3] > 0 }),
		"the two classes are swapped":         each(func(p float64) float64 { return 1 - p }),
		"such as the output of predict_proba": each(math.Round),
		"1 of 1: line 2 predicts": func(s *sample) {
			s.Rows, s.Predictions = s.Rows[:1], [][]float32{{s.Predictions[0][1] + .002}}
		},
		"not in row order": func(s *sample) { slices.Reverse(s.Predictions) },
		"columns x0 and x2 in the opposite order": func(s *sample) {
			for _, row := range s.Rows {
				row[0], row[2] = row[2], row[0]
			}
		},
		"each row has 3 reference predictions, but label y has 2 classes": func(s *sample) {
			s.change(func(_ schemas.Row, p []float32) []float32 { return append(p, 0) })
		},
	} {
		s := load(t, "xgboost-two", boolean)
		s.Model = s.model(t)
		corrupt(s)
		if got := failure(Check(s.Config)); !strings.Contains(got, want) {
			t.Errorf("%q, want %q", got, want)
		}
	}
}

func TestWarnsOfCodesThatDifferFromIndices(t *testing.T) {
	for names, warned := range map[string]bool{
		"101 205 310 422": true, "1 0 2 3": true, "0 1 2 3": false, "1 2 3 many": false,
	} {
		s := load(t, "xgboost-two", boolean)
		s.schema.Columns[3].Categories = strings.Fields(names)
		r, err := Check(Config{Model: s.model(t), Rows: s.Rows,
			Mapping: InputMapping{ByIndex: []string{"x3"}}})
		if err != nil {
			t.Fatal(err)
		}
		all := r.Assumptions
		isOfCodes := func(text string) bool {
			return strings.HasPrefix(text, "column x3: the categories are numbers")
		}
		if slices.ContainsFunc(all, isOfCodes) != warned || len(all) > 1 {
			t.Errorf("%s: %q", names, all)
		}
	}
}

func TestAListOfIDsHasItsOwnHint(t *testing.T) {
	id := input{Column: &schemas.Column{Kind: schemas.ID, Categories: []string{"7", "9"}}}
	how := id.encodingMismatch()
	if !strings.Contains(how, "2 for category 9") || strings.Contains(how, "--codes") {
		t.Errorf("ids 7 and 9: %q", how)
	}
	id.Categories = []string{"1", "2"}
	if how := id.encodingMismatch(); how != "" {
		t.Errorf("ids that are their places: %q", how)
	}
}

func TestClippedRowsAreThosePredictedOutOfRange(t *testing.T) {
	for _, label := range []schemas.Column{{Max: 1}, {Min: -99, Max: 1}, {Min: -99, Max: 99}} {
		label.Kind = schemas.Numeric
		s, want := load(t, "lightgbm-number", label), 0
		for _, a := range s.Predictions {
			if float64(a[0]) < label.Min || float64(a[0]) > label.Max {
				want++
			}
		}
		s.Model = s.model(t)
		r, err := Check(s.Config)
		if got := r.Clipped; err != nil || got != want || (want == 0) != (label.Max == 99) {
			t.Errorf("%g to %g: %d rows, want %d", label.Min, label.Max, got, want)
		}
	}
}

func (s *sample) reimport(from model.ONNXSource) (*model.Model, error) {
	return model.ImportONNX(s.graph, from)
}

func TestCodesAreInferredFromPredictions(t *testing.T) {
	s := load(t, "xgboost-two", boolean)
	from := model.ONNXSource{Schema: s.schema, Rows: s.Rows}
	s.Model = s.model(t)
	if m, codes := InferCodes(s.Config, from, s.reimport); m != s.Model || codes != nil {
		t.Errorf("a model that was trained on indices has the codes %q", codes)
	}
	// The graph expects the codes 0 to 3, which now differ from the categories' indices.
	s.schema.Columns[3].Categories = []string{"3", "2", "1", "0"}
	for _, row := range s.Rows {
		row[3] = 3 - row[3]
	}
	s.Model = s.model(t)
	m, codes := InferCodes(s.Config, from, s.reimport)
	s.Model = m
	r, err := Check(s.Config)
	if err != nil || r.Mismatches > 0 || !slices.Equal(codes, []string{"x3"}) {
		t.Errorf("codes %q: %+v, %v", codes, r, err)
	}
}

func TestAModelOfOtherLabelsIsAtChanceLevel(t *testing.T) {
	s := load(t, "xgboost-two", boolean)
	for _, swapped := range []bool{false, true} {
		for i, row := range s.Rows {
			row[4] = 0
			if s.Predictions[i][1] > .5 != swapped {
				row[4] = 1
			}
		}
		c, err := CheckChance(s.model(t), s.Rows)
		if err != nil || (c != nil) != swapped || swapped && c.Guessing != .5 {
			t.Errorf("swapped labels %v: %+v, %v", swapped, c, err)
		}
	}
}
