package audit

import (
	"testing"

	"choir.example/internal/job/mechanism"
)

func TestABacktestStaysWithinItsTerms(t *testing.T) {
	f := found(t, 1, "a")
	ended := func(s *tale) *JobControlled { return nth[*JobControlled](s, 0) }
	early := &Released{"model", 1, "j", 1, []Variant{{"float32", made(1), 128, true, ""},
		{"int8", candidate, 32, false, "AUC too low"}}}
	for _, c := range []forgery{
		{"lawful", func(*tale) {}, ""},
		{"not in the terms", func(s *tale) { nth[*JobTerms](s, 0).Scope.Backtest = false },
			`"backtested" with 1 added rounds`},
		{"on devices", func(s *tale) { nth[*JobTerms](s, 0).Scope.Devices = true }, "may not make"},
		{"more rounds", func(s *tale) { ended(s).Rounds = 2 }, `"backtested" with 2 added rounds`},
		{"twice", func(s *tale) { s.insertAfter(ended(s), &JobControlled{"j", ActionBacktested, 1, dig(9)}) },
			`"backtested" with 1 added rounds`},
		{"released before its end", func(s *tale) { s.cutAt(ended(s), early) }, "during its backtest"},
		{"released after its end", func(s *tale) { s.insertAfter(ended(s), early) }, "is from round 1"},
		{"its weights are kept", func(s *tale) { nth[*RunPlanned](s, 0).Start = made(1) },
			"a model other than the job's"},
	} {
		s := &tale{f.story()}
		s.insertAfter(nth[*JobSubmitted](s, 0), &JobTerms{Job: "j", Spec: dig(1), Rounds: 1,
			Privacy: mechanism.None, MinimumCohort: nth[*RoundOpened](s, 0).MinimumCohort,
			Scope: Scope{Model: "model", Backtest: true}})
		run := f.plannedRun(RunPlanned{Began: 3, FromScratch: true}, 1)
		run[0].(*JobControlled).Action = ActionBacktested
		s.cutAt(nth[*Released](s, 0), run...)
		c.change(s)
		f.judge(t, c.name, s, c.want)
	}
}
