package csource

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"choir.example/internal/data/schemas"
	"choir.example/internal/testutil/tier"
	"choir.example/model"
)

func historySchema() *schemas.Schema {
	s := schemaOf(boolean, []schemas.Column{{Name: "till", Kind: schemas.Key, Entity: true},
		{Name: "at", Kind: schemas.Time}})
	s.LabelDelay, s.History = "7d", &schemas.History{By: []string{"till"}}
	return s.WithoutKeys()
}

func forecastSchema() *schemas.Schema {
	s := schemaOf(number, []schemas.Column{{Name: "at", Kind: schemas.Time}})
	s.History = &schemas.History{By: []string{"node"}, Horizon: "1d", Step: "1d"}
	return s.WithoutKeys()
}

func TestPythonWarnsOfAbsentHistory(t *testing.T) {
	tier.Python.Require(t)
	m := newModel(historySchema(), schemas.InputsStandard, perceptron)
	path := filepath.Join(t.TempDir(), "model.onnx")
	if err := os.WriteFile(path, must(m.ONNXWith(model.ONNXOptions{})), 0o600); err != nil {
		t.Fatal(err)
	}
	var got []int
	runPython(t, "numpy,onnxruntime", `
import json, sys, warnings, onnxruntime
from choir.exports import feed
session = onnxruntime.InferenceSession(json.load(sys.stdin))
def count(row):
    with warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("always")
        feed(session, [row, row])
    return len(caught)
full = {i.name: None for i in session.get_inputs()}
print([count({"till": "a"}), count({"till": "a", "till_mean_7": 1}), count(full)])
`, path, &got)
	if !slices.Equal(got, []int{1, 1, 0}) {
		t.Errorf("got %v warnings with no, one and all features, want 1, 1 and 0", got)
	}
}
