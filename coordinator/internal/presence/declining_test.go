package presence

import (
	"testing"

	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"
)

func TestANodeThatDeclinesThreeTasksInARowTakesNoPart(t *testing.T) {
	withTwo(t, func(t *testing.T, p, _ *Tracker, s *state.State) {
		j := &state.Job{Name: "j", State: state.JobRunning}
		s.Jobs = map[string]*state.Job{"j": j}
		call(p, "a", &choirv1.PollRequest{})
		// In each round the node declines (d), sends an update (a), is not invited (-), or has not
		// responded yet (o).
		const rounds, want = "ddad-ddoa", "000000110"
		for i, does := range rounds {
			if last := j.Current(); last != nil {
				last.Phase = state.PhaseClosed
			}
			r := &state.Round{Number: uint64(i + 1), Cohort: []string{"a"}, Phase: state.PhaseClosed}
			j.Rounds = append(j.Rounds, r)
			switch does {
			case '-':
				r.Cohort = nil
			case 'o':
				r.Phase = state.PhaseOpen
			case 'd':
				reported := &choirv1.Decline{Key: r.Key("j")}
				p.Declines.Note(s, "a", []*choirv1.Decline{reported, reported}) // a repetition counts once
			}
			if got := p.Declining(s); got != int(want[i]-'0') {
				t.Errorf("after %s: %d", rounds[:i+1], got)
			}
		}
	})
}

func TestANodeThatIsUnfitForAllItsJobsTakesNoPart(t *testing.T) {
	withTwo(t, func(t *testing.T, p, _ *Tracker, s *state.State) {
		s.Jobs = map[string]*state.Job{"j": {State: state.JobRunning}, "k": {State: state.JobRunning},
			"paused": {State: state.JobPaused}}
		j, k := &choirv1.Unfit{Job: "j"}, &choirv1.Unfit{Job: "k"}
		for _, c := range []struct {
			poll *choirv1.PollRequest
			want int
		}{
			{&choirv1.PollRequest{Unfit: []*choirv1.Unfit{j, k}}, 1},
			{&choirv1.PollRequest{Unfit: []*choirv1.Unfit{j}}, 0},
			{&choirv1.PollRequest{Unfit: []*choirv1.Unfit{j, {Job: "k", Spent: true}}}, 0},
			{&choirv1.PollRequest{Unfit: []*choirv1.Unfit{j, k}, Resting: true}, 0},
		} {
			call(p, "a", c.poll)
			if got := p.Declining(s); got != c.want {
				t.Errorf("%v: %d, want %d", c.poll, got, c.want)
			}
		}
	})
}
