package consolepages

import (
	"strings"
	"testing"

	"choir.example/internal/state"
	"choir.example/model/task"
	choirv1 "choir.example/proto/choir/v1"
)

func TestTrainerWithoutAccuracyShowsItsLoss(t *testing.T) {
	labelTask := task.ForClasses(2)
	for correct, want := range map[int64]bool{0: false, 3: true} {
		e := state.Evaluation{Examples: 4, Correct: correct, Loss: 1 << 20}
		if got := primaryMetric(labelTask, e); (got == metricValue{"Loss", "0.250"}) == want {
			t.Errorf("%d correct: headline %v", correct, got)
		}
		for _, f := range metricValues(labelTask, e) {
			if f.Title == "Accuracy" && (f.Value != "") != want {
				t.Errorf("%d correct: accuracy %q", correct, f.Value)
			}
		}
		charts := learningCurves(labelTask, []*state.Round{{Kind: choirv1.RoundKind_ROUND_KIND_TRAIN,
			Phase: state.PhaseClosed, Number: 1, Evaluation: []state.Evaluation{e}}})
		if strings.Contains(string(charts[0]), "Accuracy") != want {
			t.Errorf("%d correct: the first chart is %s", correct, charts[0])
		}
	}
}

func TestAPrivateReleaseShowsItsCalibration(t *testing.T) {
	s := site(t)
	never(t, page(t, s, "/releases/shop/1"), "Mean answer")
	s.state.Releases["shop"][0].Variants[0].Evaluation.MeanRatio = 231_000
	want(t, page(t, s, "/releases/shop/1"), `<th class="n">Mean answer over mean label</th>`,
		`data-name="Mean answer over mean label"><span>0.231</span>`,
		`data-name="Mean answer over mean label"><span>–</span>`)
}
