package audit

import (
	"crypto/ed25519"
	"slices"
	"strings"
	"testing"
)

func TestASuccessorIsOutstandingForEarlierErasures(t *testing.T) {
	records := []Record{&Enrolled{Node: "a"}, &Enrolled{Node: "c"},
		&Order{Number: 1, Action: OrderErase, Nodes: []string{"a", "c"}},
		&Order{Number: 2, Action: OrderErase, Nodes: []string{"c"}},
		&OrdersConfirmed{[]Confirmation{{Node: "a", Order: 1, Outcome: OutcomeDone}}},
		&Enrolled{Node: "b"}, &Succeeded{Succession: Succession{Node: "b", From: "a", Basis: BasisLog}}}
	all := OrdersOf(records)
	if !slices.Equal(all[0].Outstanding(), []string{"b", "c"}) || all[1].Asks("b") ||
		all[0].Answers["b"].Outcome != OutcomeInherited || len(all[0].Order.Nodes) != 2 {
		t.Errorf("%+v", all)
	}
}

func TestARepeatedErasureClosesTheEarlierOnes(t *testing.T) {
	erase := func(number, repeats uint64) Record {
		return &Order{Number: number, Action: OrderErase, Nodes: []string{"a", "b"}, Repeats: repeats}
	}
	records := []Record{erase(1, 0), erase(2, 0), erase(3, 1), erase(4, 1), erase(5, 1)}
	for _, step := range []struct {
		answer Confirmation
		want   string // for each order, the nodes that have not confirmed it
	}{
		{Confirmation{Node: "a", Order: 4, Outcome: OutcomePartial}, "ab ab ab ab ab "},
		{Confirmation{Node: "b", Order: 4, Outcome: OutcomeDone}, "a ab a a ab "},
		{Confirmation{Node: "b", Order: 1, Outcome: OutcomeCancelled}, "a ab a a ab "},
	} {
		records = append(records, &OrdersConfirmed{[]Confirmation{step.answer}})
		got := ""
		for _, o := range OrdersOf(records) {
			got += strings.Join(o.Outstanding(), "") + " "
		}
		if got != step.want {
			t.Errorf("after %+v: %q, want %q", step.answer, got, step.want)
		}
	}
}

func TestTheVerifierChecksWithdrawals(t *testing.T) {
	public, own, _ := ed25519.GenerateKey(nil)
	_, other, _ := ed25519.GenerateKey(nil)
	h := &history{genesis: &Genesis{Cluster: "test"}, revoked: map[string]bool{},
		nodes: map[string]*Enrolled{"a": {Key: public}}}
	w := &Withdrawn{Cluster: "test", Node: "a"}
	w.Sign(other)
	if h.withdraw(w) == nil || h.revoked["a"] {
		t.Error("another key has withdrawn the node")
	}
	w.Sign(own)
	if h.withdraw(w) != nil || !h.revoked["a"] || h.withdraw(w) == nil {
		t.Error("want one withdrawal, after which the node is revoked")
	}
}

func TestGapsTravelInTheOutcome(t *testing.T) {
	public, key, _ := ed25519.GenerateKey(nil)
	order := &Order{Number: 1, Action: OrderErase, Nodes: []string{"a"}}
	all := Orders{}.With(order, 0, nil)
	for i, c := range []struct{ outcome, gaps, want string }{
		{OutcomeDone, "", "unchecked"},
		{OutcomeDone, NoGaps, "checked"},
		{OutcomeDone, "", "refused"},
		{OutcomeDone, GapRows, "refused"},
		{OutcomeLost, NoGaps, "refused"},
		{OutcomePartial, NoGaps, "refused"},
		{OutcomePartial, "rows,rows", "refused"},
		{OutcomePartial, "anna", "refused"},
		{OutcomePartial + ":", "", "refused"},
		{OutcomePartial, "", "outstanding"},
		{OutcomePartial, strings.Join(Gaps(), ","), "outstanding"},
	} {
		signed := Confirmation{Node: "a", Order: 1, Outcome: c.outcome, Gaps: c.gaps, TimeMS: int64(i + 1)}
		signed.Sign(order.Digest(), key)
		read, err := DecodeConfirmation(signed.Encode())
		if err != nil || read.Outcome != c.outcome || read.Gaps != c.gaps {
			t.Fatalf("%+v is read as %+v, %v", c, read, err)
		}
		fresh, refused := all.Sift([]Confirmation{read}, func(string) []byte { return public })
		all = all.Confirmed(&OrdersConfirmed{fresh})
		got := "unchecked"
		switch {
		case refused != nil:
			got = "refused"
		case len(all[0].Outstanding()) > 0:
			got = "outstanding"
		case len(all[0].Checked()) > 0:
			got = "checked"
		}
		if got != c.want {
			t.Errorf("%+v: %s, %v", c, got, refused)
		}
	}
}

func TestARepetitionChecksAnOlderDone(t *testing.T) {
	all := OrdersOf([]Record{&Order{Number: 1, Action: OrderErase, Nodes: []string{"a", "b"}},
		&Order{Number: 2, Action: OrderErase, Nodes: []string{"a", "b"}, Repeats: 1},
		&OrdersConfirmed{[]Confirmation{{Node: "a", Order: 1, Outcome: OutcomeDone},
			{Node: "a", Order: 2, Outcome: OutcomeDone, Gaps: NoGaps},
			{Node: "b", Order: 2, Outcome: OutcomeDone}}}})
	if !slices.Equal(all[0].Checked(), []string{"a"}) || len(all[0].Outstanding()) > 0 {
		t.Errorf("%+v", all[0])
	}
}
