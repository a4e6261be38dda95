package job_test

import (
	"testing"

	choirv1 "choir.example/proto/choir/v1"

	"choir.example/internal/job/tally"
)

func TestEachByteCountsOnce(t *testing.T) {
	var j tally.Job
	voter := "c1"
	for i, step := range []struct {
		what                 string
		process, applied, up uint64
		want                 uint64
		lacks                bool
	}{
		{"the run begins", 1, 0, 0, 0, false},
		{"a reading", 1, 1, 100, 100, false},
		{"the same again", 1, 1, 100, 100, false},
		{"an older one", 1, 1, 40, 100, false},
		{"a later one", 1, 4, 150, 150, false},
		{"a new process", 2, 5, 30, 180, true},
		{"the old process, as another leader has heard it", 1, 4, 150, 180, true},
		{"the new one again", 2, 7, 50, 200, true},
	} {
		old, before := j, j.Counted[voter]
		j, _ = j.After(&choirv1.Measurement{TimeMs: 1, Traffic: []*choirv1.TrafficReading{
			{Coordinator: voter, Process: step.process, Applied: step.applied, Up: step.up},
			{Coordinator: "stranger", Up: 1000},
		}}, tally.Change{Index: uint64(i + 1), Worked: true, Works: true, InRound: true,
			IsVoter: func(name string) bool { return name == voter }})
		if j.Run.Up != step.want || j.Run.LacksBytes != step.lacks || len(j.Counted) != 1 {
			t.Fatalf("%s: %+v, want %d bytes", step.what, j, step.want)
		}
		if old.Counted[voter] != before {
			t.Fatalf("%s has changed the earlier tally", step.what)
		}
	}
}

func TestAClockThatGoesBackTakesNoTimeAway(t *testing.T) {
	var j tally.Job
	for _, now := range []int64{5000, 7000, 1000, 2000} {
		j, _ = j.After(&choirv1.Measurement{TimeMs: now},
			tally.Change{Worked: true, Works: true, InRound: true})
	}
	if run, _ := j.Messages(2500, true); run.Ms != 3500 || run.StartedMs != 5000 || run.LacksBytes {
		t.Errorf("%v", run)
	}
	if run, _ := j.Messages(9000, false); run.Ms != 3000 || !run.LacksBytes {
		t.Errorf("after an end without a measurement: %v", run)
	}
}
