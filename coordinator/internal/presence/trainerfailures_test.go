package presence

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"
)

func failed(job string, round uint64, lines ...string) []*choirv1.Decline {
	return []*choirv1.Decline{{Key: &choirv1.RoundKey{Job: job, Round: round}, TrainerLines: lines}}
}

func describeFailures(all []*choirv1.TrainerFailure) (text string) {
	for _, f := range all {
		text += fmt.Sprint(f.Node, f.Round, " ")
	}
	return text
}

func TestTrainerLinesLeaveMemoryAfterAnHour(t *testing.T) {
	withTwo(t, func(t *testing.T, p, _ *Tracker, s *state.State) {
		p.NoteTrainerFailures(s, "a", failed("job", 1, "x"))
		p.NoteTrainerFailures(s, "b", failed("job", 1, "x"))
		time.Sleep(40 * time.Minute)
		p.NoteTrainerFailures(s, "a", failed("job", 2, "y"))
		for _, want := range []string{"b1 a2 ", "a2 ", "a2 ", ""} { // after 55, 70, 85, 100 minutes
			time.Sleep(15*time.Minute + time.Second)
			synctest.Wait()
			if got := describeFailures(p.LocalTrainerFailures("job")); got != want {
				t.Errorf("got %q, want %q", got, want)
			}
		}
		if len(p.failures.jobs) > 0 {
			t.Errorf("it keeps %v", p.failures.jobs)
		}
	})
}

func TestTrainerLinesAreBoundedAndPrintable(t *testing.T) {
	withTwo(t, func(t *testing.T, p, _ *Tracker, s *state.State) {
		lines := append(slices.Repeat([]string{strings.Repeat("€", 999)}, 99), "\x1b[2Ja\nb\u202e")
		for i := range 20 {
			p.NoteTrainerFailures(s, string(rune('a'+i)), failed("job", 1, lines...))
		}
		p.NoteTrainerFailures(s, "y", failed("job", 1))
		p.NoteTrainerFailures(s, "z", append(failed("unknown", 1, "x"),
			&choirv1.Decline{TrainerLines: lines}))
		all := p.LocalTrainerFailures("job")
		if got := describeFailures(all); got != "m1 n1 o1 p1 q1 r1 s1 t1 " || len(p.failures.jobs) != 1 {
			t.Fatalf("it keeps %q, and %d jobs", got, len(p.failures.jobs))
		}
		want := append(slices.Repeat([]string{strings.Repeat("€", 66)}, 10), "[2Jab")
		if !slices.Equal(all[0].Lines, want) {
			t.Errorf("it keeps %q", all[0].Lines)
		}
	})
}

// A node may have reported failures to two coordinators, in either order.
func TestLatestTrainerFailureOfANodeCounts(t *testing.T) {
	var all []*choirv1.TrainerFailure
	for _, f := range []*choirv1.TrainerFailure{{Node: "a", Round: 3, HeardMs: 3},
		{Node: "b", Round: 1, HeardMs: 1}, {Node: "a", Round: 1, HeardMs: 1},
		{Node: "b", Round: 2, HeardMs: 2}} {
		all = withFailure(all, f)
	}
	if got := describeFailures(all); got != "b2 a3 " {
		t.Error(got)
	}
}
