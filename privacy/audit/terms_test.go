package audit

import (
	"crypto/ed25519"
	"encoding/json"
	"strings"
	"testing"

	"choir.example/fedavg"
	"choir.example/internal/job/protect"
	"choir.example/privacy/dp"
	"choir.example/privacy/seal"
)

// termsOfOneRound returns the terms of a private job j whose epsilon 3 lasts for one round.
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
		"":                            capped(3, "3"), // round 1 has two attempts, and costs once
		"passes the federation's cap": capped(2.9, "2.9"),
		"cap is above its epsilon":    capped(8, "3"),
		"an officer has halted":       then(Decision{Action: DecideHalt, Job: "j"}),
		"passes the job's epsilon":    func(s *tale) { s.add(f.round(2, 1, roundTraining)[0]) },
		"evaluate nothing":            func(s *tale) { s.add(f.round(2, 1, roundEvaluation)[0]) },
		"prices are below":            func(s *tale) { nth[*JobTerms](s, 0).RoundPrice[70] -= 1000 },
		"budget is above":             func(s *tale) { nth[*JobTerms](s, 0).Budget[70] += 1000 },
		"approves other terms":        func(s *tale) { nth[*JobTerms](s, 0).MinimumCohort = 1 },
		"not that of the job's terms": func(s *tale) { nth[*RoundOpened](s, 0).MinimumCohort = 1 },
		"no officer has approved":     func(s *tale) { s.drop(nth[*Decision](s, 0)) },
		"of a present officer":        func(s *tale) { nth[*Decision](s, 0).Sign(f.keys["a"]) },
		"signature":                   func(s *tale) { nth[*Decision](s, 0).Reason = "changed" },
		"the next is 2":               func(s *tale) { s.add(copyOf(nth[*Decision](s, 0))) },
		"wrote off other rounds":      func(s *tale) { s.add(&WrittenOff{Job: "j"}) },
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
