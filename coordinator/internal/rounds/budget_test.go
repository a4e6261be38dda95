package rounds

import (
	"testing"
	"time"

	"choir.example/coordinator/internal/presence"
	"choir.example/internal/reasons"
	"choir.example/internal/state"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
)

func TestSpentJobWaitsOnlyForNodesThatMayCome(t *testing.T) {
	unfit := reasons.Plain("x")
	spec := &choirv1.JobSpec{Name: "j", Rounds: 5, MinimumCohort: 1}
	j := &state.Job{Name: "j", Rounds: []*state.Round{{Phase: state.PhaseClosed}}}
	capped := &audit.Account{Most: 5, Paid: map[string]audit.Paid{"a": {Rounds: 5}}}
	for name, c := range map[string]struct {
		account *audit.Account
		all     presence.Statuses
		waited  time.Duration
		ends    bool
	}{
		"b is there":       {capped, presence.Statuses{"b": {}}, time.Hour, false},
		"b was heard":      {capped, presence.Statuses{"b": {Ago: time.Hour}}, time.Hour, false},
		"b may be moving":  {capped, nil, time.Second, false},
		"b is gone":        {capped, nil, time.Minute, true},
		"b has other data": {capped, presence.Statuses{"b": {Unfit: unfit}}, 0, true},
		"b is spent, too":  {capped, presence.Statuses{"b": {Unfit: unfit, Spent: true}}, 0, true},
		"nobody is spent":  {&audit.Account{Most: 5}, nil, time.Hour, false},
		"no private job": {nil, presence.Statuses{"b": {Unfit: unfit, Spent: true}},
			time.Hour, false},
	} {
		s := &state.State{Jobs: map[string]*state.Job{"j": j},
			Nodes:  map[string]state.Node{"a": {}, "b": {}},
			Ledger: audit.Ledger{Accounts: map[string]*audit.Account{"j": c.account}}}
		if err := checkBudgets(s, j, spec, c.all, c.waited); (err != nil) != c.ends {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestNodeOfLastSharedRoundIsNotLeftOut(t *testing.T) {
	open := &state.Round{Number: 1, Phase: state.PhaseOpen, Cohort: []string{"a"}}
	spec, paid := &choirv1.JobSpec{Name: "j", Rounds: 1}, audit.Paid{Rounds: 1, Last: 1}
	s := &state.State{Jobs: map[string]*state.Job{"j": {Name: "j", Rounds: []*state.Round{open}}},
		Ledger: audit.Ledger{Accounts: map[string]*audit.Account{
			"j": {Most: 1, Shared: true, Paid: map[string]audit.Paid{"a": paid}}}}}
	if why := overBudget(s, spec, "a"); why != "" {
		t.Errorf("while its attempt is open: %s", why)
	}
	open.Phase = state.PhaseAbandoned
	if overBudget(s, spec, "a") == "" {
		t.Error("a further attempt is free")
	}
}
