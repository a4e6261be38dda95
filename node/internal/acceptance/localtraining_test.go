package acceptance

import (
	"reflect"
	"testing"

	"choir.example/internal/data/schemas"
	"choir.example/internal/predict/personal"
	"choir.example/model"
	"choir.example/model/task"
	"choir.example/node/internal/examples"
)

// checkFolds checks that each fold holds the rows of its groups, also once the examples are cached.
func checkFolds(t *testing.T, m *model.Model, rows *examples.Reader) {
	t.Helper()
	labelTask, err := task.OfModel(m)
	if err != nil {
		t.Fatal(err)
	}
	var rowsOf [2][]schemas.Row
	var want [2]model.Evaluation
	err = rows.Validation(func(all []schemas.Row, _ [][]int32) {
		for _, row := range all {
			fold := personal.GroupsOf(m.Schema).Fold(row)
			rowsOf[fold] = append(rowsOf[fold], row)
		}
		for fold := range want {
			want[fold].Add(task.EvaluateByBatch(labelTask, m.Predictor(), 1, m.Statistics, rowsOf[fold]))
			rowsOf[fold] = nil
		}
	})
	if err != nil || want[0].Examples == 0 || want[1].Examples == 0 {
		t.Fatalf("folds of %d and %d rows, %v", want[0].Examples, want[1].Examples, err)
	}
	folds, err := newValidationFolds(rows, m, labelTask)
	if err != nil {
		t.Fatal(err)
	}
	for pass := range 2 {
		if got, err := folds.evaluate(m.Predictor()); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("pass %d: the folds have other evaluations than their rows, %v", pass, err)
		}
	}
}
