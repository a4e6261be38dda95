package audit

import (
	"fmt"
	"strings"
	"testing"
)

// plannedRun returns the records of a run with one training round. The run ends in a release unless
// version is 0.
func (f *federation) plannedRun(plan RunPlanned, version uint64) []Record {
	plan.Job = "j"
	spec, round := dig(byte(0x10+plan.Began)), plan.Began+1
	records := []Record{&JobControlled{Job: "j", Action: "again", Rounds: 1, Spec: spec}, &plan}
	training := f.round(round, 1, roundTraining, "m o")
	if plan.FromScratch {
		records = append(records, f.round(plan.Began, 1, roundStatistics, "m o")...)
	} else {
		training[0].(*RoundOpened).Model = made(1)
	}
	records = append(append(records, training...), f.round(round+1, 1, roundEvaluation, "m o")...)
	if version > 0 {
		records = append(records, &Released{"model", version, "j", round, []Variant{
			{"float32", made(round), 128, true, ""}, {"int8", candidate, 32, false, "AUC too low"}}})
	}
	return append(records, &JobControlled{Job: "j", Action: "rest", Spec: spec})
}

// recurring returns the history up to the point where the job first becomes idle.
func (f *federation) recurring() *tale {
	s := &tale{f.story()}
	s.drop(nth[*JobEnded](s, 0))
	s.add(&JobControlled{Job: "j", Action: "rest", Spec: dig(1)})
	return s
}

func TestPlansOfRuns(t *testing.T) {
	f := found(t, 1, "a")
	for _, c := range []forgery{
		{"lawful", func(*tale) {}, ""},
		{"a third trial", func(s *tale) { nth[*RunPlanned](s, 2).Trial = true },
			"more than 2 consecutive trials"},
		{"a used number", func(s *tale) { nth[*RunPlanned](s, 0).Began = 2 }, "reuses round number 2"},
		{"no number", func(s *tale) { nth[*RunPlanned](s, 0).Began = 0 }, "no starting round"},
		{"twice", func(s *tale) { s.insertAfter(nth[*RunPlanned](s, 0), &RunPlanned{Job: "j"}) },
			"expected it at the start of a run"},
		{"unplanned statistics", func(s *tale) { s.drop(nth[*RunPlanned](s, 0)) }, "not allowed at this point"},
		{"no statistics", func(s *tale) { nth[*RoundOpened](s, 4).RoundKind = roundTraining },
			"not allowed at this point"},
		{"no training", func(s *tale) { nth[*RoundOpened](s, 5).RoundKind = roundEvaluation },
			"not allowed at this point"},
		{"weights from elsewhere", func(s *tale) { nth[*RunPlanned](s, 0).Start = dig(9) },
			"a model other than the job's"},
		{"on from the loser", func(s *tale) { nth[*RoundOpened](s, 10).Model = made(7) },
			"does not start from"},
	} {
		s := f.recurring()
		s.add(f.plannedRun(RunPlanned{Began: 3, FromScratch: true, Trial: true}, 0)...)
		s.add(f.plannedRun(RunPlanned{Began: 6, FromScratch: true, Trial: true, Start: made(1)}, 0)...)
		s.add(f.plannedRun(RunPlanned{Began: 8}, 2)...)
		c.change(s)
		_, err := replay(encoded(s.records))
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v, want %q", c.name, err, c.want)
		}
	}
}

// The lineage of a model that was retrained from scratch excludes earlier rounds, unless the model
// kept their weights.
func TestLineageOfARunFromScratch(t *testing.T) {
	f := found(t, 1, "a")
	for start, want := range map[[32]byte]string{
		{}:      "rounds [3 4], from n: 1, descendants: 0",
		made(1): "rounds [0 1 3 4], from n: 2, descendants: 1",
	} {
		s := f.recurring()
		// otherwise the releases would be copies of each other
		nth[*Released](s, 0).Variants[1].Blob = dig(0x61)
		s.add(f.plannedRun(RunPlanned{Began: 3, FromScratch: true, Start: start}, 2)...)
		l := LineageOf(s.records)
		got := fmt.Sprintf("rounds %v, from n: %d, descendants: %d", l.Trainings(l.Releases[1])[0].Rounds,
			len(l.LearntFrom("n")), len(Descendants(s.records, "model", 1)))
		if got != want {
			t.Errorf("%s, want %s", got, want)
		}
	}
}
