package task

import (
	"math"
	"slices"
	"testing"

	"choir.example/model"
)

// missed returns the task, the evaluation, and the error in the label's unit for four predictions
// that are each off by share times the labels' standard deviation.
func missed(t *testing.T, share float32) (Task, model.Evaluation, float64) {
	taskUnderTest, stats, rows := minutes(t, "", 10, 20, 30, 40)
	_, y := stats.Matrix(rows)
	outputs := slices.Clone(y)
	for i := range outputs {
		outputs[i] += share
	}
	return taskUnderTest, taskUnderTest.Measure(outputs, y), stats.Value(share) - stats.Value(0)
}

func TestSmallErrorsKeepTheirPrecision(t *testing.T) {
	for _, share := range []float32{.3, 1e-2, 1e-3, 1e-4} {
		taskUnderTest, e, want := missed(t, share)
		if err := taskUnderTest.Check(&e, 4); err != nil {
			t.Fatal(err)
		}
		if got := metric(t, taskUnderTest, &e, "rmse"); math.Abs(got/want-1) > .005 {
			t.Errorf("RMSE %v, want %v", got, want)
		}
		_, worse, _ := missed(t, share*1.05)
		if taskUnderTest.Within(&e, &worse, 20_000) || !taskUnderTest.Within(&e, &worse, 80_000) {
			t.Errorf("at %v, the gate does not see 5 %% more error", share)
		}
		if numIntervals(&e) != 0 {
			t.Errorf("at %v, remainders count as windows", share)
		}
	}
}

func TestRemaindersAddToSumsOfOlderNodes(t *testing.T) {
	taskUnderTest, newer, want := missed(t, .3)
	_, older, _ := missed(t, .3)
	regressionTask{}.Coarsen(&older)
	if older.Sums[sumIntervals] != 0 {
		t.Errorf("an older coordinator would read %d windows", older.Sums[sumIntervals])
	}
	newer.Add(older)
	if got := metric(t, taskUnderTest, &newer, "rmse"); math.Abs(got/want-1) > .001 || numIntervals(&newer) != 0 {
		t.Errorf("RMSE %v with %d windows, want %v", got, numIntervals(&newer), want)
	}
}
