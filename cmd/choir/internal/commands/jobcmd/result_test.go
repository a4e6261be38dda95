package jobcmd

import (
	"slices"
	"strings"
	"testing"

	"choir.example/cmd/choir/internal/view"
	"choir.example/internal/present/groups"
	"choir.example/internal/present/metricfmt"
	"choir.example/internal/reasons"
	choirv1 "choir.example/proto/choir/v1"
)

func auc(x float64) metricfmt.Quality {
	return metricfmt.Of(&choirv1.EvaluationSum{Nodes: 2, Examples: 9,
		Figures: []*choirv1.Figure{{Key: "auc", Title: "AUC", Millionths: int64(x * 1e6)}}})
}

// The metrics of a round describe the model from the previous training round.
func TestQualityNamesABetterRound(t *testing.T) {
	v := jobView{Name: "j", Rounds: []roundView{
		{Round: 0, Kind: "statistics", State: "closed"},
		// Round 1 evaluates the initial model.
		{Round: 1, Kind: "train", State: "closed", Metrics: auc(.99)},
		{Round: 2, Kind: "train", State: "closed", Metrics: auc(.7)},
		{Round: 3, Kind: "evaluate", State: "closed"},
		{Round: 4, Kind: "train", State: "abandoned"},
		{Round: 4, Kind: "train", State: "closed", Metrics: auc(.82)},
		{Round: 5, Kind: "train", State: "closed", Metrics: auc(.75)},
	}}
	v.Variants = []view.Variant{{Name: "float32", Published: true, Metrics: auc(.8)},
		{Name: "int8", Metrics: auc(.6)}}
	want := []string{
		"round 2 had a better validation AUC; to publish the best model, set release: best in the job " +
			"file; to download that round's model, run choir job model j --round 2"}
	if got := v.qualityText(); !slices.Equal(got, want) {
		t.Errorf("%q, want %q", got, want)
	}
	v.Rounds[5].Masking = &groups.Attempt{}
	v.Rounds[5].Metrics.Examples++
	if got := v.qualityText(); len(got) != 0 {
		t.Errorf("other sets measured the better round: %q", got)
	}
	v.Rounds[5].Metrics.Examples--
	v.releasesBest = true // the evaluation round found the last model equally good
	if got := v.qualityText(); len(got) != 0 {
		t.Errorf("the best is released: %q", got)
	}
	v.releasesBest, v.Variants[0].Metrics = false, auc(.82)
	if got := v.qualityText(); len(got) != 0 {
		t.Errorf("as good as the best: %q", got)
	}
	v.Variants[0].Published, v.Variants[0].Metrics = false, auc(.8)
	if got := v.qualityText(); got != nil {
		t.Errorf("nothing published: %q", got)
	}
}

// The hint for a withheld release depends on who evaluated it.
func TestWithheldHints(t *testing.T) {
	for want, metrics := range map[string]metricfmt.Quality{
		"on more nodes": {}, "file has only one class": {Examples: 5},
		"rows of the other": {Examples: 5, Nodes: 3}, "configure an evaluator": {},
	} {
		if got := view.WithheldHint("j",
			[]view.Variant{{Name: "float32", Metrics: metrics}}); !strings.Contains(got, want) {
			t.Errorf("%v: %q, want %q", metrics, got, want)
		}
	}
}

func TestQualityWarnsOfAModelWorseThanTheMean(t *testing.T) {
	for r2, want := range map[int64]bool{-90_000: true, 90_000: false} {
		q := metricfmt.Quality{Figures: []*choirv1.Figure{{Key: "rmse"}, {Key: "r2", Millionths: r2}}}
		v := jobView{Variants: []view.Variant{{Published: true, Metrics: q}}}
		if got := v.qualityText(); slices.Contains(got, metricfmt.WorseThanMean) != want {
			t.Errorf("R² of %d millionths: %q", r2, got)
		}
	}
}

func TestTheHintForDivergenceFollowsTheCode(t *testing.T) {
	for _, c := range []struct {
		reason string
		cause  *choirv1.Reason
		want   bool
	}{
		{"reworded", &choirv1.Reason{Code: string(reasons.TrainingDiverged)}, true},
		{"a declined: its training diverged", nil, true}, // from an older coordinator
		{"halted by officer o: the teams diverged", &choirv1.Reason{}, false},
	} {
		v := newJobView(&choirv1.JobStatus{Name: "j", Reason: c.reason, Cause: c.cause})
		if hint := v.failureHint(); strings.Contains(hint, "another name") != c.want {
			t.Errorf("%q has the hint %q", c.reason, hint)
		}
	}
}
