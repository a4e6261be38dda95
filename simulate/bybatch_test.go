package simulate

import (
	"fmt"
	"reflect"
	"testing"

	"choir.example/fedavg"
	"choir.example/internal/data/schemas"
	"choir.example/internal/testutil/tier"
	"choir.example/model"
	"choir.example/simulate/dataset"
	"choir.example/simulate/partition"
)

// Computing features batch by batch gives bit-identical results.
func TestFeaturesByBatchGiveTheSameResult(t *testing.T) {
	tier.Long.Require(t)
	rows, err := new(dataset.Loader).LoadRows(
		dataset.DataSettings{Name: "shop", Users: 20, Examples: 1500}, 1)
	if err != nil {
		t.Fatal(err)
	}
	for inputs, x := range map[string]Experiment{
		schemas.InputsPiecewise: {Release: "best",
			Evaluation: EvaluationSettings{Personal: PersonalSettings{Holdout: .1, Epochs: 1}}},
		schemas.InputsBins: {Architecture: model.Architecture{Name: "trees"}},
		schemas.InputsStandard: {Architecture: model.Architecture{Name: "logistic"},
			Robust: fedavg.RobustSettings{Rule: "fltrust"}},
	} {
		whole, err := rows.WithInputs(inputs)
		if err != nil {
			t.Fatal(err)
		}
		byBatch := *whole
		byBatch.Train.X, byBatch.Test.X = nil, nil
		x.Name, x.Rounds, x.Partition = "test", 3, partition.Settings{Kind: "iid", Nodes: 3}
		var results [2][]any
		for i, d := range []*dataset.Dataset{whole, &byBatch} {
			x.Own.Data = d
			r := resultOf(t, x, RunConfig{Seed: 1})
			results[i] = []any{r.ModelDigest, r.Final.Loss, r.Figures, r.Validation, r.Personal}
		}
		if !reflect.DeepEqual(results[0], results[1]) {
			t.Errorf("%s: by batch %v, want %v", inputs, results[1], results[0])
		}
	}
}

func TestWideFeaturesAreMadeByBatch(t *testing.T) {
	wide := schemas.Column{Name: "shelf", Kind: schemas.Category}
	for i := range 1000 {
		wide.Categories = append(wide.Categories, fmt.Sprint("s", i))
	}
	rows := make([]schemas.Row, 70_000) // 280 MB of features
	for i := range rows {
		rows[i] = schemas.Row{float64(i % 1000), float64(i % 2)}
	}
	d := &dataset.Dataset{TrainRows: rows, TestRows: rows[:10], Schema: &schemas.Schema{Name: "wide",
		Label: "y", Columns: []schemas.Column{wide, {Name: "y", Kind: schemas.Boolean}}}}
	d, err := d.WithInputsByBatch(schemas.InputsPiecewise)
	if err != nil || !d.ByBatch() || d.Train.Len() != len(rows) || d.TestFeatures(7, 8)[7] != 1 {
		t.Errorf("features are not made by batch (%v)", err)
	}
}
