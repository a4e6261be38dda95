package audit

import (
	"crypto/ed25519"
	"slices"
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

func TestTheVerifierChecksWithdrawals(t *testing.T) {
	public, own, _ := ed25519.GenerateKey(nil)
	_, other, _ := ed25519.GenerateKey(nil)
	h := &history{genesis: &Genesis{Cluster: "test"}, revoked: map[string]bool{},
		nodes: map[string]*Enrolled{"a": {Key: public}}}
	w := &Withdrawn{Cluster: "test", Node: "a"}
	if w.Sign(other); h.withdraw(w) == nil || h.revoked["a"] {
		t.Error("another key has withdrawn the node")
	}
	if w.Sign(own); h.withdraw(w) != nil || !h.revoked["a"] || h.withdraw(w) == nil {
		t.Error("want one withdrawal, after which the node is revoked")
	}
}
