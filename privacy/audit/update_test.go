package audit

import (
	"strings"
	"testing"

	"choir.example/internal/job/mechanism"
)

func recurringTerms() *JobTerms {
	return &JobTerms{Job: "j", Spec: dig(1), Purpose: "returns", Rounds: 3, MinimumCohort: 3,
		Privacy: mechanism.None, Masks: Masks{3, 1}, Scope: Scope{Model: "m", Table: "t", Label: "y",
			Columns: []string{"a", "b"}, Goal: 10, EveryMS: dayMS, EveryRounds: 3}}
}

func TestWhatAnUpdateMayChange(t *testing.T) {
	const covered, beyond = "covered", "beyond"
	for name, c := range map[string]struct {
		change func(*JobTerms)
		want   string
	}{
		"other settings":  {func(n *JobTerms) { n.Spec = dig(2) }, covered},
		"fewer columns":   {func(n *JobTerms) { n.Scope.Columns = []string{"b"} }, covered},
		"less often":      {func(n *JobTerms) { n.Scope.EveryMS *= 2 }, covered},
		"stronger masks":  {func(n *JobTerms) { n.Masks.HideAmong, n.MinimumCohort = 5, 6 }, covered},
		"a column":        {func(n *JobTerms) { n.Scope.Columns = []string{"a", "c"} }, beyond},
		"unnamed columns": {func(n *JobTerms) { n.Scope.MoreColumns = 1 }, beyond},
		"more often":      {func(n *JobTerms) { n.Scope.EveryMS /= 2 }, beyond},
		"more rounds":     {func(n *JobTerms) { n.Scope.EveryRounds++ }, beyond},
		"all nodes":       {func(n *JobTerms) { n.Scope.Goal = 0 }, beyond},
		"other nodes":     {func(n *JobTerms) { n.Scope.Where = []Condition{{"r", []string{"1"}}} }, beyond},
		"a purpose":       {func(n *JobTerms) { n.Purpose = "prices" }, beyond},
		"statistics":      {func(n *JobTerms) { n.Scope.Renews = true }, beyond},
		"trees":           {func(n *JobTerms) { n.FixedGroups = true }, beyond},
		"for the trainer": {func(n *JobTerms) { n.Scope.Trainer = "{}" }, beyond},
		"no masks":        {func(n *JobTerms) { n.Masks = Masks{} }, "would give weaker protection"},
		"fewer colluders": {func(n *JobTerms) { n.Masks = Masks{4, 0} }, "would give weaker protection"},
		"a lower cohort":  {func(n *JobTerms) { n.MinimumCohort-- }, "would give weaker protection"},
		"privacy": {func(n *JobTerms) { n.Privacy = "{}" },
			"differential privacy cannot be added"},
		"a label":       {func(n *JobTerms) { n.Scope.Label = "z" }, "the label cannot change from y"},
		"a table":       {func(n *JobTerms) { n.Scope.Table = "u" }, "the table cannot change from t"},
		"a model":       {func(n *JobTerms) { n.Scope.Model = "n" }, "the model cannot change from m"},
		"no recurrence": {func(n *JobTerms) { n.Scope.EveryMS = 0 }, "choir job stop"},
	} {
		was, next, got := recurringTerms(), recurringTerms(), beyond
		c.change(next)
		if err := was.CheckUpdate(next); err != nil {
			got = err.Error()
		} else if was.Covers(next) {
			got = covered
		}
		if !strings.Contains(got, c.want) {
			t.Errorf("%s: %s, want %s", name, got, c.want)
		}
	}
	was, next := flatTerms("j", 3, 9), flatTerms("j", 3, 9)
	was.Scope, next.Scope = recurringTerms().Scope, recurringTerms().Scope
	next.Scope.EveryMS *= 2
	if was.CheckUpdate(was) != nil || was.CheckUpdate(next) == nil {
		t.Error("a private job must keep its calendar")
	}
}

func TestVerifyFollowsUpdates(t *testing.T) {
	f, _, approve := overseen(t)
	terms, wider, weaker := recurringTerms(), recurringTerms(), recurringTerms()
	wider.Scope.Columns, weaker.MinimumCohort = []string{"a", "b", "c"}, 2
	narrower, masked := recurringTerms(), recurringTerms()
	narrower.Scope.Columns, masked.Masks.HideAmong = []string{"a"}, 4
	narrow, withdrawn := &JobUpdated{*narrower}, &UpdateSettled{"j", true, dig(1), false}
	update, limits := &JobUpdated{*wider}, Limits{Set: true}
	approved, unapproved := &UpdateSettled{"j", false, dig(2), false}, &UpdateSettled{"j", false, dig(2), true}
	for name, c := range map[string]struct {
		records []Record
		want    string
	}{
		"approved":            {[]Record{update, approve(2, limits, wider), approved}, ""},
		"not approved":        {[]Record{update, unapproved}, ""},
		"withdrawn":           {[]Record{update, approve(2, limits, wider), withdrawn}, ""},
		"narrowed, withdrawn": {[]Record{narrow, approve(2, limits, narrower), withdrawn}, "was withdrawn"},
		"narrowed, replaced":  {[]Record{narrow, approve(2, limits, narrower), update}, "was replaced"},
		"masked, withdrawn": {[]Record{&JobUpdated{*masked}, approve(2, limits, masked), withdrawn},
			"was withdrawn"},
		"set free": {[]Record{narrow, approve(2, limits, narrower), approve(3, limits, terms),
			withdrawn}, ""},
		"said to be":    {[]Record{update, approved}, "incorrectly states"},
		"the old terms": {[]Record{update, approve(2, limits, terms), approved}, "incorrectly states"},
		"replaced since": {[]Record{update, approve(2, limits, wider), update, approved},
			"incorrectly states"},
		"before its time": {[]Record{approve(2, limits, wider)}, "the approved terms differ"},
		"weaker":          {[]Record{&JobUpdated{*weaker}}, "would give weaker protection"},
		"from nowhere":    {[]Record{approved}, "no pending update"},
	} {
		s := &tale{[]Record{f.genesis, &JobSubmitted{"j", dig(1)}, terms, &ProtocolAdopted{4},
			&OfficerRequired{"a"}, approve(1, limits, terms)}}
		s.add(c.records...)
		f.judge(t, name, s, c.want)
		if h, err := replay(encoded(s.records)); err == nil && (h.checkJobAllowed("j") != nil) != (name == "not approved") {
			t.Errorf("%s: %v", name, h.checkJobAllowed("j"))
		}
	}
}

func TestLedgerChargesStatisticsAfterAnUpdate(t *testing.T) {
	l := ledgerOf(flatTerms("j", 3, 9), dated(firstDay))
	gather := &RoundOpened{Job: "j", Round: 5, RoundKind: roundStatistics, Cohort: []string{"a"}}
	l.run("j", 0)
	for i, c := range []struct {
		record Record
		want   int64 // total charged to the latest day
	}{
		{gather, 55},                   // the statistics are charged again, at the price of three rounds
		{gather, 55},                   // free, because the node sends the same bytes
		{&UpdateSettled{Job: "j"}, 55}, // new settings make the next gathering cost again
		{gather, 85},
		{dated(firstDay + 3), 0},
		{gather, 25}, // these days have not been charged for statistics yet
	} {
		before := jsonOf(l)
		next := l.After(c.record)
		if got := next.Of("a").On(next.day); got != flat(c.want) || jsonOf(l) != before {
			t.Fatalf("after record %d the day has paid %d, want %d", i, got[0], c.want)
		}
		l = next
	}
	l = ledgerOf(flatTerms("j", 3, 2), dated(firstDay))
	l.run("j", 0)
	if l.RefusesKind("j", "a", 1, true) == "" || l.Refuses("j", "a", 1) != "" {
		t.Error("a budget of two rounds allows a round, and no second statistics")
	}
}

func TestGuardNoRoundOpensUnderTermsThatAnApprovedUpdateNarrows(t *testing.T) {
	f, _, approve := overseen(t)
	terms, wider, narrower := recurringTerms(), recurringTerms(), recurringTerms()
	wider.Scope.Columns, narrower.Scope.Columns = []string{"a", "b", "c"}, []string{"a"}
	narrow, limits := &JobUpdated{*narrower}, Limits{Set: true}
	signed := approve(1, limits, narrower)
	for name, c := range map[string]struct {
		records []Record
		refused bool
	}{
		"approved":     {[]Record{narrow, signed}, true},
		"not approved": {[]Record{narrow, approve(1, limits, terms)}, false},
		"set free":     {[]Record{narrow, signed, approve(2, limits, terms)}, false},
		"in effect":    {[]Record{narrow, signed, &UpdateSettled{"j", false, dig(2), false}}, false},
		"wider":        {[]Record{&JobUpdated{*wider}, approve(1, limits, wider)}, false},
	} {
		h, err := replay(encoded(append([]Record{f.genesis, &JobSubmitted{"j", dig(1)}, terms,
			&ProtocolAdopted{4}, &OfficerRequired{"a"}}, c.records...)))
		if err != nil {
			t.Fatal(name, err)
		}
		err = h.checkRoundAllowed(h.jobs["j"], &RoundOpened{Job: "j", Round: 1, MinimumCohort: 3,
			Goal: 3})
		if (err != nil) != c.refused || c.refused && !strings.Contains(err.Error(),
			"restricts the job's terms") {
			t.Errorf("%s: %v", name, err)
		}
	}
}
