package monitor

import (
	"strings"
	"testing"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/internal/eval/baseline"
	"choir.example/internal/present/metricfmt"
	"choir.example/internal/state"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
)

// maskedRun adds a run in which nodes, one per letter, evaluate the newest release on 900 rows.
func (w *world) maskedRun(nodes string, auc, groups int64) *state.Round {
	served, _ := w.State.Newest("buy")
	r := &state.Round{Number: uint64(10*len(w.job.Rounds) + 10), Phase: state.PhaseClosed,
		Candidates: []state.Digest{served.Variants[0].Blob},
		Evaluation: []state.Evaluation{{Nodes: int64(len(nodes)), Examples: 900,
			Values: []int64{auc, 0, 0, 500_000},
			Baseline: baseline.Metrics{Metric: 500_000, Loss: 690_000, Groups: groups,
				RareGroups: groups / 2}}}}
	w.job.Rounds = append(w.job.Rounds, r)
	w.log(0, &audit.RoundOpened{Job: "daily", Round: r.Number, Cohort: strings.Split(nodes, ""),
		RoundKind: uint8(choirv1.RoundKind_ROUND_KIND_EVALUATE)})
	return r
}

func (w *world) maskedRelease(auc int64, ago time.Duration) {
	made := w.release("daily", ago)
	r := w.maskedRun("abc", auc, 900)
	made.Round, made.Variants[0].Evaluation = r.Number-1, r.Evaluation[0]
}

func TestMaskedQuality(t *testing.T) {
	const good, bad = 850_000, 700_000
	for name, c := range map[string]struct {
		change          func(*world)
		live            int64
		alert, compared bool
	}{
		"noise":      {func(w *world) { w.maskedRun("abc", 790_000, 900) }, 790_000, false, true},
		"drop":       {func(w *world) { w.maskedRun("abc", bad, 900) }, bad, true, true},
		"few groups": {func(w *world) { w.maskedRun("abc", bad, 60) }, bad, false, true},
		"too few":    {func(w *world) { w.maskedRun("abc", 1, 20) }, 1, false, false},
		"other sets": {func(w *world) { w.maskedRun("def", bad, 900) }, bad, false, false},
		"required masks": {func(w *world) {
			w.State.Policy.Masks.HideAmong = 3
			w.maskedRun("abc", bad, 900)
		}, bad, true, true},
		"poor successor": {func(w *world) { w.maskedRelease(bad, day) }, bad, true, true},
		"new normal":     {func(w *world) { w.maskedRelease(bad, 15*day) }, bad, false, true},
		"job update": {func(w *world) {
			w.job.Updated = &state.Updated{Over: 3}
			w.maskedRelease(bad, day)
		}, bad, false, true},
		"recovery": {func(w *world) {
			w.maskedRelease(bad, day)
			w.maskedRelease(good, 0)
		}, good, false, true},
	} {
		w := newWorld()
		protect(w.job, masked)
		w.maskedRelease(good, 20*day)
		degradation(w.Nodes...) // the reports of single nodes must stay unused
		c.change(w)
		o := w.assess().Overview
		alert := len(o.Concerns) > 0 && o.Concerns[0].Kind == "quality" && o.Concerns[0].NodeCount == 0
		if m := o.Models[0]; m.Live.GetMillionths() != c.live || m.Curve != nil || alert != c.alert ||
			!m.LiveIsValidation || strings.Contains(o.BlindSpots[0], notCompared) == c.compared {
			t.Errorf("%s: %v", name, o)
		}
	}
}

func TestARunWithoutAScorecardHasItsBaseline(t *testing.T) {
	w := newWorld()
	protect(w.job, masked)
	w.maskedRelease(850_000, day)
	w.maskedRun("abd", 667_000, 900)
	metric, base, _ := metricfmt.StandingOfModel(w.assess().Overview.Models[0]).Headline.Cells()
	if metric != "AUC 0.667" || base != "0.500" {
		t.Errorf("%s, baseline %q", metric, base)
	}
}

func TestARollbackShowsNoResultOfAnEarlierRun(t *testing.T) {
	w := newWorld()
	protect(w.job, masked)
	w.maskedRelease(850_000, 2*day)
	first, _ := w.State.Newest("buy")
	w.maskedRun("abc", 830_000, 900)
	w.maskedRelease(860_000, day)
	w.release("daily", 0).Variants = first.Variants
	if m := w.assess().Overview.Models[0]; m.Live != nil {
		t.Errorf("the last run did not evaluate this model: %v", m.Live)
	}
}

func TestARecommenderShowsNoRunWhoseBaselinesWereDropped(t *testing.T) {
	w := newWorld()
	protect(w.job, masked)
	w.maskedRelease(850_000, day)
	w.State.Releases["buy"][2].Label = schemas.Baskets.TaskKind(schemas.ID)
	w.maskedRun("abc", 830_000, 900) // it has no sums
	if m := w.assess().Overview.Models[0]; m.Live != nil {
		t.Errorf("metric %v, baselines %v", m.Live, m.LiveBaselines)
	}
}
