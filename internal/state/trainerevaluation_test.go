package state

import (
	"fmt"
	"math"
	"testing"

	"choir.example/internal/eval/stopping"
	"choir.example/model/task"
)

func trainerEvaluation(correct int, loss float64) Evaluation {
	e := task.Reported(100, correct, loss)
	return Evaluation{Nodes: 3, Examples: e.Examples, Correct: e.Correct, Loss: e.Loss,
		Values: task.Values(task.ForClasses(2), &e)}
}

func TestOnlyWhatTrainersMeasuredIsShown(t *testing.T) {
	for _, c := range []struct {
		e    Evaluation
		want string
	}{
		{trainerEvaluation(50, 300), "accuracy 500000;loss 300000000;"},
		{trainerEvaluation(-1, 300), "loss 300000000;"},
		{trainerEvaluation(50, math.NaN()), "accuracy 500000;"},
		// Version 6 stored these.
		{Evaluation{Examples: 100, Loss: 100 << 20}, "loss 1000000;"},
		{Evaluation{Examples: 100, Correct: 50}, "accuracy 500000;"},
		{Evaluation{Examples: 100, Correct: 50, Loss: 100 << 26}, "accuracy 500000;"},
	} {
		var got string
		for _, f := range c.e.Status(task.ForClasses(2)).Figures {
			got += fmt.Sprintf("%s %d;", f.Title, f.Millionths)
		}
		release := Release{Label: "category", Variants: []Variant{{Evaluation: c.e}}}
		headline := release.validationStanding(false).Metric
		if got != c.want || headline.GetMillionths() == 0 {
			t.Errorf("%q with the headline %v; want %q", got, headline, c.want)
		}
	}
}

// Each loss is lower than the next, and the last is out of range.
func TestATrainersLossDecidesRoundsAndRuns(t *testing.T) {
	labelTask := task.ForClasses(2)
	j := &Job{Served: Digest{1}}
	rule := stopping.Rule{MinGain: 1}
	losses := []float64{100, 200, 1e9}
	for i, loss := range losses[1:] {
		good := trainerEvaluation(-1, losses[i])
		bad := trainerEvaluation(-1, loss)
		if !rule.Better(labelTask, good.point(labelTask, 1), bad.point(labelTask, 2)) ||
			rule.Better(labelTask, bad.point(labelTask, 1), good.point(labelTask, 2)) {
			t.Errorf("a round with the loss %g is not the worse one", loss)
		}
		if j.whyNotReleased(labelTask, bad, good) != nil || j.whyNotReleased(labelTask, good, bad) == nil {
			t.Errorf("a run with the loss %g is not the worse one", loss)
		}
	}
}
