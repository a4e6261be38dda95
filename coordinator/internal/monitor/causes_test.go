package monitor

import (
	"fmt"
	"testing"

	"choir.example/coordinator/internal/rounds"
	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"
)

func TestOneCauseRaisesOneAlert(t *testing.T) {
	absent := func(node string) rounds.Outlook {
		return rounds.Outlook{LacksSets: true, Membership: rounds.Membership{Absent: []string{node}}}
	}
	for want, change := range map[string]func(*world){
		"warning stalled: *jobs daily, other cannot*offline for 9 days → start n0": func(w *world) {
			w.Outlooks["daily"], w.Outlooks["other"] = absent("n0"), absent("n0")
			w.job.Ending.Failed, w.job.Ending.Owed = 3, w.ago(8*day)
			w.switchOff(w.Nodes[0], 9*day)
		},
		"warning stalled: node n2: *excluded from job daily*choir data import": func(w *world) {
			w.exclude()
			w.Outlooks["other"] = absent("n2")
		},
		"warning stalled: each of the jobs daily, other cannot start*offline for 9": func(w *world) {
			w.lack()
			w.Outlooks["other"] = w.Outlooks["daily"]
			w.switchOff(w.Nodes[0], 9*day)
		},
		"warning excluded: node n2: excluded from jobs daily, other: the node has no": func(w *world) {
			w.exclude()
			w.Outlooks["other"] = w.Outlooks["daily"]
		},
		"warning approval: each of the jobs daily, other has*do the same": func(w *world) {
			w.State.Policy.Required = true
		},
	} {
		w := newWorld()
		w.submit("other", day, &choirv1.JobSpec{Model: "churn"})
		change(w)
		got := w.assess().Overview.Concerns
		if len(got) != 1 || !matches(lines(got)[0], want) || fmt.Sprint(got[0].Jobs) != "[daily other]" {
			t.Errorf("%v, want %q", got, want)
		}
	}
	w := newWorld()
	w.submit("other", day, &choirv1.JobSpec{Model: "churn"})
	w.job.Wakes, w.Outlooks["daily"], w.Outlooks["other"] = 0, absent("n0"), absent("n1")
	if got := lines(w.assess().Overview.Concerns); len(got) != 2 {
		t.Errorf("two causes raise %q", got)
	}
}

func TestRegroupPlan(t *testing.T) {
	for want, change := range map[string]func(w *world, other *state.Job){
		"[daily: approved]": func(w *world, _ *state.Job) { w.job.Approved = "olga" },
		"[daily: other:confirm that separately with choir job regroup other]": func(
			_ *world, other *state.Job,
		) {
			other.Update = &state.Update{Spec: other.Spec, NeedsRegrouping: true}
		},
		"[]": func(w *world, other *state.Job) { // the new node cannot serve all jobs on the table
			w.job.Table, other.Table = "t", "t"
			w.Outlooks["other"] = rounds.Outlook{Excluded: []*choirv1.NodeDecline{{Node: "n5"}},
				Membership: rounds.Membership{Members: []string{"n0"}}}
		},
	} {
		w := newWorld()
		w.Outlooks["daily"] = rounds.Outlook{
			Membership: rounds.Membership{Members: []string{"n0"}, Joins: []string{"n5"}}}
		change(w, w.submit("other", day, &choirv1.JobSpec{Model: "churn"}))
		var got []string
		for _, j := range w.assess().Overview.RegroupPlan.Jobs {
			got = append(got, j.Name+":"+j.Obstacle)
			if j.CancelsApproval {
				got = append(got, "approved")
			}
		}
		if fmt.Sprint(got) != want {
			t.Errorf("%v, want %s", got, want)
		}
	}
}
