package internal_test

import (
	"fmt"
	"strings"
	"testing"

	choirv1 "choir.example/proto/choir/v1"

	"choir.example/internal/present/timing"
)

func TestDuration(t *testing.T) {
	for s, want := range map[float64]string{0: "0 ms", .042: "42 ms", 1.25: "1.25 s", 9.996: "10.0 s",
		59.96: "1m0s", 250: "4m10s", 3599.6: "1h0m", 200_000: "55h33m"} {
		if got := timing.Duration(s); got != want {
			t.Errorf("%v s is %q, want %q", s, got, want)
		}
	}
}

func TestTimingLines(t *testing.T) {
	round := func(n uint64, kind choirv1.RoundKind, node string, alone uint64) *choirv1.RoundStatus {
		return &choirv1.RoundStatus{Round: n, Kind: kind, State: "closed", Time: &choirv1.RoundTime{
			Ms: 4000, BeforeMs: 10, Steps: []*choirv1.StepTime{{Ms: 3900}},
			Straggler: &choirv1.Straggler{Node: node, Ms: alone}}}
	}
	const train, evaluate = choirv1.RoundKind_ROUND_KIND_TRAIN, choirv1.RoundKind_ROUND_KIND_EVALUATE
	s := &choirv1.JobStatus{
		Usage:      &choirv1.Usage{StartedMs: 86_400_000, Ms: 12_030, Up: 1500, Down: 2000, Runs: 1},
		TotalUsage: &choirv1.Usage{Ms: 250_000, Up: 3e6, Down: 4e6, Runs: 180, LacksStart: true},
		Rounds: []*choirv1.RoundStatus{round(1, train, "a", 2000), round(2, train, "b", 3000),
			round(3, evaluate, "a", 2000),
			{Round: 4, Kind: train, State: "open", Time: &choirv1.RoundTime{}}},
	}
	want := `the latest run started 1970-01-02T00:00:00Z: 12.0 s of work; ` +
		`nodes sent 1.50 kB and received 2.00 kB
the 180 measured runs started 1970-01-01T00:00:00Z: 4m10s of work; ` +
		`nodes sent 3.00 MB and received 4.00 MB
round 2 took 4.00 s: 3.90 s for the nodes, ` +
		`100 ms for the coordinators; it waited an extra 3.00 s for b alone
3 attempts at rounds 1 to 3, including earlier runs, took 11.7 s for the nodes, ` +
		`300 ms for the coordinators, plus 30 ms between rounds; ` +
		`the node that caused the longest total wait was a: 4.00 s over 2 attempts`
	if got := strings.Join(timing.Lines(s), "\n"); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
	s.Rounds, s.Usage.StartedMs = s.Rounds[1:], 0
	if got := timing.Lines(s)[3]; !strings.HasPrefix(got, "2 attempts at rounds 2 to 3 took") ||
		!strings.HasSuffix(got, "was b: 3.00 s over 1 attempt") {
		t.Errorf("of the latest run: %s", got)
	}
}

func TestWhatIsNotKnownIsSaid(t *testing.T) {
	older := &choirv1.JobStatus{Rounds: []*choirv1.RoundStatus{{State: "closed"}}}
	if got := timing.Lines(older); len(got) != 1 || !strings.Contains(got[0], "are unknown") {
		t.Errorf("of an older coordinator: %q", got)
	}
	if got := timing.Lines(&choirv1.JobStatus{}); got != nil {
		t.Errorf("of a queued job: %q", got)
	}
	late := timing.UsageOf(&choirv1.Usage{Ms: 2000, Up: 5, Down: 6, LacksStart: true})
	if got := fmt.Sprintln(late.Cells()); got != "<1970-01-01T00:00:00Z >2.00 s >5 B >6 B\n" {
		t.Errorf("of a job from before the upgrade: %q", got)
	}
}
