package jobcmd

import (
	"strings"
	"testing"

	"choir.example/cmd/choir/internal/view"
	choirv1 "choir.example/proto/choir/v1"
)

// The watcher prints each new state and each finished round once. The command, not the watcher,
// prints the final result.
func TestWatchPrintsEachChangeOnce(t *testing.T) {
	var out strings.Builder
	w := watcher{out: &out, printed: map[[2]uint64]bool{}}
	one := roundView{Round: 1, Attempt: 1, Kind: "train", State: "closed", Invited: 3, Accepted: 3}
	two := roundView{Round: 2, Attempt: 1, Kind: "train", State: "abandoned", Invited: 3, Accepted: 1,
		Rejected: 1, Reason: "too few"}
	for _, v := range []jobView{
		{State: "queued"},
		{State: "queued"},
		{State: "queued", Reason: "3 of 50 nodes"},
		{State: "queued", Reason: "4 of 50 nodes"},
		{State: "running", Rounds: []roundView{{Round: 1, Attempt: 1, State: "open"}}},
		{State: "running", Rounds: []roundView{one}},
		{State: "running", Rounds: []roundView{one},
			LeftOut: []excludedNode{{"n3", "the node has no data"}}},
		{State: "paused", Rounds: []roundView{one},
			LeftOut: []excludedNode{{"n3", "the node has no data"}}},
		{State: "running", Rounds: []roundView{one, two}},
		{State: "failed", Reason: "too often", Rounds: []roundView{one, two}},
	} {
		v.Name = "j"
		if err := w.print(v); err != nil {
			t.Fatal(err)
		}
	}
	want := `j: queued
j: queued (3 of 50 nodes)
j: queued (4 of 50 nodes)
j: running
j: round 1 (train) closed: 3 of 3 updates
j: n3 is excluded: the node has no data
j: paused
j: round 2 (train) abandoned: 1 of 3 updates, 1 rejected (too few)
j: running
`
	if out.String() != want {
		t.Errorf("printed\n%s\nwant\n%s", out.String(), want)
	}
}

func TestWatchCallsOnlyPooledMetricsPooled(t *testing.T) {
	for examples, want := range map[float64]string{
		0:   "updates, validation AUC 0.750 before",
		100: "updates, pooled validation AUC 0.750 before",
	} {
		var out strings.Builder
		w := watcher{out: &out, printed: map[[2]uint64]bool{}}
		round := roundView{Round: 1, Attempt: 1, Kind: "train", State: "closed"}
		round.Metrics.Examples = examples
		round.Metrics.Figures = []*choirv1.Figure{{Key: "auc", Title: "AUC", Millionths: 750_000}}
		if err := w.print(jobView{Name: "j", State: "running", Rounds: []roundView{round}}); err != nil {
			t.Fatal(err)
		}
		if !strings.Contains(out.String(), want) {
			t.Errorf("printed %q, want %q", &out, want)
		}
	}
}

func TestWatchNamesEachNewRelease(t *testing.T) {
	var out strings.Builder
	w := watcher{out: &out}
	for _, release := range []uint64{2, 2, 3, 3, 4} {
		if err := w.print(jobView{Name: "j", State: "running", Release: release}); err != nil {
			t.Fatal(err)
		}
	}
	const want = "j: running\nj: published release 3\nj: published release 4\n"
	if out.String() != want {
		t.Errorf("printed\n%swant\n%s", &out, want)
	}
}

// The job is continued twice, and only the first of these runs publishes a model.
func TestWatchSaysWhenMetricsAreThoseOfAnEarlierRelease(t *testing.T) {
	var out strings.Builder
	w := watcher{out: &out}
	for i, c := range []struct {
		state   string
		release uint64
		want    string
	}{
		{"resting", 1, "those of release 1, from round 5; the job has published nothing since\nj: AUC"},
		{"running", 1, "running"},
		{"resting", 2, "published release 2\nj: resting\nj: AUC"},
		{"running", 2, "running"},
		{"resting", 2, "those of release 2, from round 10; the job has published nothing since\nj: AUC"},
	} {
		out.Reset()
		err := w.print(jobView{Name: "j", State: c.state, Release: c.release,
			ReleasedRound: 5 * c.release,
			Standing:      view.Standing(nil, view.Variant{Metrics: auc(.8)})})
		if err != nil || !strings.Contains(out.String(), c.want) {
			t.Errorf("status %d prints\n%s%v", i, &out, err)
		}
	}
}

func TestWatchAndShowTellOfVoidAndWaitingRounds(t *testing.T) {
	groups := []*choirv1.GroupStatus{{Threshold: 6, Members: 9, Sharers: 9, Survivors: 7}}
	train := choirv1.RoundKind_ROUND_KIND_TRAIN
	v := newJobView(&choirv1.JobStatus{Name: "j", State: "running", Reason: "waits for n8",
		Rounds: []*choirv1.RoundStatus{
			{Round: 1, Kind: train, State: "abandoned", Reason: "too few", Invited: 9, Accepted: 7,
				Masking: &choirv1.MaskingStatus{Groups: groups, Void: true}},
			{Round: 2, Kind: train, State: "cut",
				Masking: &choirv1.MaskingStatus{Groups: groups, Step: choirv1.Step_STEP_CONFIRM}}}})
	var watched, shown strings.Builder
	w := watcher{out: &watched, printed: map[[2]uint64]bool{}}
	for range 2 { // the second pass has nothing new to print
		if err := w.print(v); err != nil {
			t.Fatal(err)
		}
	}
	const want = `j: round 1 (train) void: 7 of 9 updates; 1 group, threshold 6, 7 of 9 survived (too few)
j: running (waits for n8)
j: round 2 is at step confirm (1 group, threshold 6, 7 of 9 survived)
`
	if watched.String() != want {
		t.Errorf("job watch prints\n%swant\n%s", &watched, want)
	}
	if err := v.printRounds(&shown); err != nil || !strings.Contains(shown.String(), " void ") {
		t.Errorf("job show prints\n%s%v", &shown, err)
	}
	if got := v.Rounds[0].State; got != "abandoned" {
		t.Errorf("JSON has the state %q, which older scripts do not know", got)
	}
}
