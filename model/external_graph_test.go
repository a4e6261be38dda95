package model

import (
	"bytes"
	"encoding/json"
	"errors"
	"os"
	"strings"
	"testing"

	"choir.example/internal/data/schemas"
)

// savedResidual returns a module that choir.py saved with its graph.
func savedResidual(t *testing.T, a Architecture) *Model {
	t.Helper()
	s := &schemas.Schema{Name: "s", Unit: "row", Label: "y", Image: []int{4, 6, 3},
		Columns: []schemas.Column{{Name: "y", Kind: schemas.Numeric, Max: 1}}}
	s.Complete()
	a.Model = "testdata/trainer/residual.safetensors"
	m, err := a.ReadExternal(Head{}, s.Input(), 1, s)
	if err != nil {
		t.Fatal(err)
	}
	m.Schema = s
	return m
}

func TestATrainersGraphAnswersLikePyTorch(t *testing.T) {
	var run struct{ X, Y []float32 }
	file, err := os.ReadFile("testdata/trainer/residual.json")
	if err != nil || json.Unmarshal(file, &run) != nil {
		t.Fatal(err)
	}
	m := savedResidual(t, Architecture{})
	off := func() float64 {
		native, err := m.Native()
		if err != nil {
			t.Fatal(err)
		}
		got := make([]float32, 2)
		native.Predictor().Predict(run.X, got)
		return distance([]float64{float64(got[0]), float64(got[1])}, run.Y)
	}
	if d := off(); d > 1e-5 {
		t.Errorf("off by %v", d)
	}
	for i := range m.Params { // change the parameters, as training would
		m.Params[i] *= 2
	}
	if d := off(); d < 1e-3 {
		t.Error("the graph does not get the model's present tensors")
	}
}

func TestWhyOnlyItsTrainerRunsAModel(t *testing.T) {
	unmarked, graphless := savedResidual(t, Architecture{}), savedResidual(t, Architecture{})
	unmarked.External.Graph = bytes.Replace(unmarked.External.Graph, []byte(graphParityProperty),
		[]byte(strings.ToUpper(graphParityProperty)), 1)
	graphless.External.Graph = nil
	for want, m := range map[string]*Model{
		"personal tensors": savedResidual(t, Architecture{Personal: []string{"fc.*"}}),
		"frozen tensors":   savedResidual(t, Architecture{Frozen: []string{"conv.*"}}),
		"predictor":        unmarked,
		"example=x":        graphless,
	} {
		if _, err := m.Native(); !errors.Is(err, ErrExternal) || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
}
