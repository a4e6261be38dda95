package livequality

import (
	"math"
	"testing"

	"choir.example/model/task"
)

func TestScoresAddUp(t *testing.T) {
	judge := task.ForClasses(1)
	day := func(outputs, y []float32) Score {
		e := judge.Measure(outputs, y)
		return ScoreOf(judge, &e)
	}
	right := day([]float32{-1, -1, 1, 1}, []float32{0, 0, 1, 1}) // 4 pairs in 4 rows have weight 1
	wrong := day([]float32{1, -1}, []float32{0, 1})              // 1 pair in 2 rows has weight 0.5
	blank := day([]float32{1, -1}, []float32{0, 0})
	if v := blank.Value("auc"); v != nil {
		t.Errorf("one label gives AUC %v", *v)
	}
	all := right.Plus(wrong).Plus(blank)
	if v := all.Value("auc"); all.Rows != 8 || math.Abs(*v-1/1.5) > 1e-9 {
		t.Errorf("AUC %v on %d rows", *v, all.Rows)
	}
	// √((3·1 + 1·25) / 4)
	all = NewScore("rmse", 1, 3, 3).Plus(NewScore("rmse", 5, 1, 1))
	if v := all.Value("rmse"); *v != math.Sqrt(7) {
		t.Errorf("RMSE %v", *v)
	}
}

func TestWeightsCountGroups(t *testing.T) {
	lines := NewScore("rmse", 3, 60, 60)
	orders := lines.InGroups(6)
	if orders.Rows != 60 || orders.Weight != 6 || math.Abs(*orders.Value("rmse")-3) > 1e-9 ||
		orders.Sufficient() || lines.InGroups(60) != lines {
		t.Errorf("%+v", orders)
	}
}
