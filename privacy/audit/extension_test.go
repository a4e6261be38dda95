package audit

import "testing"

func TestGuardProposalsNeedApprovedTerms(t *testing.T) {
	f, _, approve := overseen(t)
	terms, older := recurringTerms(), recurringTerms()
	terms.Masks, older.Masks, terms.Scope.Shareable = Masks{}, Masks{}, []string{"a"}
	if older.Covers(terms) || !terms.Covers(older) {
		t.Error("only allowing proposals needs a new approval")
	}
	extend := func(column string) Record {
		return &SchemaExtended{"j", dig(3), []AddedValues{{"n", column, []string{"v"}}}}
	}
	approval, update := approve(1, Limits{Set: true}, terms), &JobUpdated{*terms}
	idle := &UpdateSettled{Job: "j", Spec: dig(2)}
	for want, records := range map[string][]Record{
		"":                   {approval, update, idle, extend("a"), extend("a")},
		"allow no proposals": {approval, update, idle, extend("b")},
		"no officer":         {update, idle, extend("a")},
		"during a run":       {approval, extend("a")},
		"pending update":     {approval, update, idle, update, extend("a")},
	} {
		s := &tale{[]Record{f.genesis, &JobSubmitted{"j", dig(1)}, terms, &ProtocolAdopted{5},
			&OfficerRequired{"a"}}}
		s.add(records...)
		f.judge(t, want, s, want)
	}
}
