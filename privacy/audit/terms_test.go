package audit

import (
	"crypto/ed25519"
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"choir.example/fedavg"
	"choir.example/internal/job/mechanism"
	"choir.example/internal/job/protect"
	"choir.example/privacy/dp"
	"choir.example/privacy/seal"
)

// termsOfOneRound returns the terms of a private job j whose budget of epsilon 3 covers exactly one
// round.
func termsOfOneRound(t *testing.T) *JobTerms {
	p, err := protect.Plan(fedavg.Privacy{Protect: "example", Epsilon: 3, Delta: 1e-5, Clip: 1,
		SampleRate: 1, Steps: 2}, 1)
	if err != nil {
		t.Fatal(err)
	}
	text, _ := json.Marshal(p)
	entry, round := dp.Prices(p)
	budget := dp.Budget(p.Epsilon, p.Delta)
	return &JobTerms{Job: "j", Spec: dig(1), Rounds: 1, MinimumCohort: 2, Privacy: string(text),
		EntryPrice: entry[:], RoundPrice: round[:], Budget: budget[:]}
}

// Records without secure aggregation settings keep the encoding that TestEncodingNeverChanges
// checks. The settings are appended after the older fields.
func TestMasksFollowTheOlderFields(t *testing.T) {
	for _, c := range []struct {
		plain, masked Record
		added         string
	}{
		{&JobTerms{}, &JobTerms{Masks: Masks{3, 0}, Repeats: true}, "\x03\x00\x00\x01"},
		{&Decision{}, &Decision{Masks: Masks{2, 1}}, "\x02\x01\x00"},
		{&Decision{}, &Decision{LiftsMasks: true}, "\x00\x00\x01"},
	} {
		old := string(Encode(c.plain))
		got, err := Decode([]byte(old + c.added))
		if string(Encode(c.masked)) != old+c.added || err != nil ||
			string(Encode(got)) != old+c.added {
			t.Errorf("%+v is encoded as %x, and decoded as %+v, %v", c.masked, Encode(c.masked), got, err)
		}
		if _, err := Decode(append([]byte(old), make([]byte, len(c.added))...)); err == nil {
			t.Errorf("%v has a second encoding, with zeros at its end", c.plain.Kind())
		}
	}
}

func TestVerifyHoldsRequiredMasks(t *testing.T) {
	f := found(t, 1, "a")
	olga := f.key()
	f.genesis.Officers = [][32]byte{seal.KeyFingerprint(olga.Public().(ed25519.PublicKey))}
	policy := func(number uint64, d Decision) *Decision {
		d.Cluster, d.Number, d.Officer, d.Action = "shop", number, "olga", DecidePolicy
		d.Sign(olga)
		return &d
	}
	v3, required := &ProtocolAdopted{3}, policy(1, Decision{Masks: Masks{3, 1}})
	stripped, forged := *required, *policy(2, Decision{})
	stripped.Masks, forged.LiftsMasks = Masks{}, true
	const lacks = ", but an officer requires masked updates (hide_among 3, colluders 1)"
	for _, c := range []struct {
		job    Masks
		before []Record
		want   string
	}{
		{Masks{}, []Record{v3, required}, "unmasked updates" + lacks},
		{Masks{}, []Record{v3, required, policy(2, Decision{})}, "unmasked updates" + lacks},
		{Masks{}, []Record{v3, required, policy(2, Decision{LiftsMasks: true})}, ""},
		{Masks{2, 5}, []Record{v3, required}, "colluders 5)" + lacks},
		{Masks{9, 0}, []Record{v3, required}, "colluders 0)" + lacks},
		{Masks{3, 1}, []Record{v3, required}, ""},
		{Masks{}, []Record{v3, &stripped}, "signature"},
		{Masks{}, []Record{v3, required, &forged}, "signature"},
		{Masks{}, []Record{required}, "requires protocol version 3"},
		{Masks{}, []Record{v3, policy(1, Decision{Masks: Masks{1, 1}})}, "hide_among must be at least 2"},
		{Masks{60, 5}, nil, "at most 64"},
	} {
		s := f.rollouts()
		submitted, opened := nth[*JobSubmitted](s, 0), nth[*RoundOpened](s, 0)
		s.records = s.records[:slices.Index(s.records, Record(opened))+1]
		s.insertAfter(submitted, &JobTerms{Job: submitted.Job, Spec: submitted.Spec,
			MinimumCohort: opened.MinimumCohort, Privacy: mechanism.None, Masks: c.job})
		for _, r := range c.before {
			s.insertBefore(opened, r)
		}
		_, got := failed(f.verify(f.bundle(s.records)))
		if !strings.Contains(got, c.want) || c.want == "" && got != "" {
			t.Errorf("%v after %d records: %q, want %q", c.job, len(c.before), got, c.want)
		}
	}
}

func TestVerifyHoldsRulesOfQueries(t *testing.T) {
	f := found(t, 1, "a")
	olga := f.key()
	f.genesis.Officers = [][32]byte{seal.KeyFingerprint(olga.Public().(ed25519.PublicKey))}
	decided := func(number uint64, d Decision) *Decision {
		d.Cluster, d.Number, d.Officer = "shop", number, "olga"
		d.Sign(olga)
		return &d
	}
	for want, change := range map[string]func(s *tale){
		"":                                  func(*tale) {},
		"wrong results for a round of kind": func(s *tale) { nth[*RoundClosed](s, 0).Model[0] = 1 },
		"exact queries are not allowed": func(s *tale) {
			capped, terms := Decision{Action: DecidePolicy}, nth[*JobTerms](s, 0)
			capped.SetCap(3, 1e-5)
			s.insertAfter(terms,
				decided(2, Decision{Action: DecideApprove, Job: terms.Job, Terms: terms.Digest()}))
			s.insertAfter(terms, decided(1, capped))
		},
	} {
		s := f.rollouts()
		submitted, closed := nth[*JobSubmitted](s, 0), nth[*RoundClosed](s, 0)
		s.records, closed.Model = s.records[:slices.Index(s.records, Record(closed))+1], [32]byte{}
		s.insertAfter(submitted, &JobTerms{Job: submitted.Job, Spec: submitted.Spec,
			MinimumCohort: nth[*RoundOpened](s, 0).MinimumCohort, Privacy: mechanism.None,
			Scope: Scope{Table: "orders", Question: "count of rows"}})
		change(s)
		_, got := failed(f.verify(f.bundle(s.records)))
		if !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("%q, want %q", got, want)
		}
	}
}

func TestVerifyHoldsLedgerAndDecisions(t *testing.T) {
	f, terms := found(t, 1, "a"), termsOfOneRound(t)
	olga := f.key()
	f.genesis.Officers = [][32]byte{seal.KeyFingerprint(olga.Public().(ed25519.PublicKey))}
	signed := func(number uint64, d Decision) *Decision {
		d.Cluster, d.Number, d.Officer = "shop", number, "olga"
		d.Sign(olga)
		return &d
	}
	then := func(d Decision) func(*tale) {
		return func(s *tale) { s.insertAfter(nth[*Decision](s, 0), signed(2, d)) }
	}
	capped := func(epsilon float64, stated string) func(*tale) {
		d := Decision{Action: DecidePolicy}
		d.SetCap(epsilon, 1e-5)
		d.Epsilon = stated
		return then(d)
	}
	for want, change := range map[string]func(s *tale){
		"": capped(3, "3"),
		// round 1 has two attempts but is charged once
		"would exceed the federation's cap":        capped(2.9, "2.9"),
		"budget is higher than the stated epsilon": capped(8, "3"),
		"an officer has halted":                    then(Decision{Action: DecideHalt, Job: "j"}),
		"would exceed the " +
			"job's epsilon": func(s *tale) { s.add(f.round(2, 1, roundTraining)[0]) },
		"cannot have an " +
			"evaluation round": func(s *tale) { s.add(f.round(2, 1, roundEvaluation)[0]) },
		"privacy costs " +
			"are lower": func(s *tale) { nth[*JobTerms](s, 0).RoundPrice[70] -= 1000 },
		"budget is higher":                  func(s *tale) { nth[*JobTerms](s, 0).Budget[70] += 1000 },
		"the approved terms differ":         func(s *tale) { nth[*JobTerms](s, 0).MinimumCohort = 1 },
		"differs from the job's terms":      func(s *tale) { nth[*RoundOpened](s, 0).MinimumCohort = 1 },
		"no officer has approved":           func(s *tale) { s.drop(nth[*Decision](s, 0)) },
		"to a current officer":              func(s *tale) { nth[*Decision](s, 0).Sign(f.keys["a"]) },
		"signature":                         func(s *tale) { nth[*Decision](s, 0).Reason = "changed" },
		"expected number 2":                 func(s *tale) { s.add(copyOf(nth[*Decision](s, 0))) },
		"restore does not match the rounds": func(s *tale) { s.add(&WrittenOff{Job: "j"}) },
	} {
		s := &tale{f.story()}
		s.records = s.records[:len(s.records)-7] // up to the evaluation round
		s.insertAfter(nth[*JobSubmitted](s, 0), copyOf(terms), &OfficerRequired{"a"},
			signed(1, Decision{Action: DecideApprove, Job: "j", Terms: terms.Digest()}))
		change(s)
		_, got := failed(f.verify(f.bundle(s.records)))
		if !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("%q, want %q", got, want)
		}
	}
}

func TestLedgerOfSharedNoise(t *testing.T) {
	p := fedavg.Privacy{Protect: "example", Updates: "masked", Noise: "shared", HideAmong: 4,
		Epsilon: 3, Delta: 1e-5, Clip: 1, SampleRate: 1, Steps: 1, NoiseMultiplier: 2.4,
		StatisticsNoise: 6} // enough for two rounds
	terms := func(p fedavg.Privacy, entry, round, budget dp.Price) *JobTerms {
		text, _ := json.Marshal(p)
		return &JobTerms{Job: "j", Privacy: string(text), EntryPrice: entry[:], RoundPrice: round[:],
			Budget: budget[:], Masks: Masks{HideAmong: 4, Colluders: 1}}
	}
	entry, round, budget := dp.Charges(p)
	_, cheap := dp.Prices(p)
	good, twoSteps := terms(p, entry, round, budget), p
	twoSteps.Steps = 2
	weaker := terms(p, entry, round, budget)
	weaker.Masks.HideAmong = 2
	for want, r := range map[string]*JobTerms{
		"":                                   good,
		"privacy costs are lower":            terms(p, entry, cheap, dp.Budget(3, 1e-5)),
		"budget is higher":                   terms(p, entry, round, budget.Add(round)),
		"allows only 1":                      terms(twoSteps, entry, round.Times(2), budget),
		"calibrated for a higher hide_among": weaker,
	} {
		if err := r.checkPrices(); (err == nil) != (want == "") ||
			err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
	if got := good.String(); !strings.Contains(got, "4 honest nodes and epsilon 5.") {
		t.Error(got)
	}
	attempt, l := &RoundOpened{Job: "j", Round: 1, Cohort: []string{"a"}}, Ledger{}.After(good)
	once, capped := l.After(attempt), dp.Budget(4.5, 1e-5)
	if got := once.Refuses("j", "a", 1); got != "" {
		t.Errorf("a second attempt passes %s", got)
	}
	for name, spent := range map[string]Ledger{"two attempts": once.After(attempt),
		"a restore": l.After(&WrittenOff{Job: "j", To: 1, Nodes: []string{"a"}})} {
		if spent.Spent("a") != budget || spent.Refuses("j", "a", 2) != "the job's epsilon" {
			t.Errorf("%s left a budget", name)
		}
	}
	once.Cap = capped[:]
	if once.Refuses("j", "a", 2) != "the federation's cap on epsilon" {
		t.Error("the cap counts on honest peers")
	}
}
