package monitor

import (
	"fmt"
	"testing"
	"time"

	"choir.example/internal/job/tally"
	"choir.example/internal/present/overview"
	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/protobuf/proto"
)

// ran gives the job's last run a round, which started at the given time.
func (w *world) ran(ago time.Duration) {
	w.job.Rounds = []*state.Round{{Number: 1, Kind: choirv1.RoundKind_ROUND_KIND_TRAIN,
		Phase: state.PhaseClosed}}
	w.job.Tally.Run = tally.Usage{Started: w.ago(ago), Runs: 1}
}

func TestAnAbsentNodeIsNamedAndDoesNotServe(t *testing.T) {
	w := newWorld()
	for _, n := range w.Nodes[:5] {
		w.switchOff(n, time.Hour)
	}
	w.Nodes[5].Present = false
	w.Nodes[5].Resting = true
	o := w.assess().Overview
	if m := o.Models[0]; m.Serving != 1 || m.Due != 6 || o.Concerns != nil {
		t.Errorf("%d of %d serve, with alerts %v", m.Serving, m.Due, o.Concerns)
	}
	if got := overview.DescribeAway(o); got != "n0, n1, n2 and 2 more" {
		t.Error(got)
	}
}

func TestAMissedRunRaisesAnAlert(t *testing.T) {
	const missed = "warning silent: node n0: offline for 21 hours, and missed a run of job daily → *"
	for name, c := range map[string]struct {
		change func(*world)
		want   string
	}{
		"a plain job":   {func(*world) {}, missed},
		"a masked job":  {func(w *world) { protect(w.job, masked) }, missed},
		"never trained": {func(w *world) { w.Nodes[0].NeverTrained = true }, missed},
		"most nodes": {func(w *world) {
			for _, n := range w.Nodes[1:4] {
				w.switchOff(n, 30*time.Hour)
			}
		}, "critical silent: 4 nodes (n0, n1, n2, n3): offline for up to 30 hours, and missed *"},
		"it left after the run began": {func(w *world) { w.ran(22 * time.Hour) }, ""},
		"the run has not ended":       {func(w *world) { w.job.Wakes = 0 }, ""},
		"it has returned":             {func(w *world) { w.Nodes[0].Present = true }, ""},
		"the job is paused":           {func(w *world) { w.job.State = state.JobPaused }, ""},
		"the coordinator has started": {func(w *world) { w.Started = w.Now }, ""},
		"it announced a pause": {func(w *world) {
			w.Nodes[0].Condition.RestsUntilMs = w.ago(-day)
		}, ""},
		"the job is for other nodes": {func(w *world) {
			spec := w.job.MustSpec()
			spec.Where = []*choirv1.LabelMatch{{Label: "region", Values: []string{"north"}}}
			w.job.Spec, _ = proto.Marshal(spec)
		}, ""},
	} {
		w := newWorld()
		w.ran(20 * time.Hour)
		w.switchOff(w.Nodes[0], 21*time.Hour)
		c.change(w)
		got := lines(w.assess().Overview.Concerns)
		if c.want == "" && got != nil || c.want != "" && (len(got) != 1 || !matches(got[0], c.want)) {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}

func TestADriftOfSeveralModelsListsTheirJobs(t *testing.T) {
	w := newWorld()
	w.submit("other", day, &choirv1.JobSpec{Model: "churn"})
	w.drift(w.Nodes[0], "price", day)
	c := w.Nodes[0].Condition
	w.State.Releases["churn"] = []state.Release{{Model: "churn", Version: 1, Job: "other",
		Variants: w.State.Releases["buy"][0].Variants}}
	c.Models = append(c.Models, &choirv1.ModelCondition{Model: "churn", Drifted: c.Models[0].Drifted})
	got := w.assess().Overview.Concerns
	if len(got) != 1 || fmt.Sprint(got[0].Jobs) != "[daily other]" {
		t.Error(got)
	}
}
