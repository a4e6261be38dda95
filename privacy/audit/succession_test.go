package audit

import (
	"crypto/ed25519"
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"choir.example/privacy/dp"
)

func TestVerifierChecksSuccessions(t *testing.T) {
	f := found(t, 1, "a")
	by := func(basis, node, from string) *Succeeded {
		return &Succeeded{Succession: Succession{node, from, basis}}
	}
	// a succession from m, which has key 0
	final := func(signer byte, signedFor, node string) *Succeeded {
		r := by(BasisFinal, signedFor, "m")
		r.Sign("shop", ed25519.NewKeyFromSeed(append(make([]byte, 31), signer)))
		r.Node = node
		return r
	}
	destroyed := func(signer byte) Record {
		r := &RowsDestroyed{Cluster: "shop", Node: "m"}
		r.Sign(ed25519.NewKeyFromSeed(append(make([]byte, 31), signer)))
		return r
	}
	replaced := func(signer byte) Record {
		key := func(i byte) ed25519.PrivateKey {
			return ed25519.NewKeyFromSeed(append(make([]byte, 31), i))
		}
		r := &KeyReplaced{Cluster: "shop", From: "m", Node: "n"}
		r.Delegate(key(0), key(9))
		r.Accept(key(signer), key(1))
		return r
	}
	for _, c := range []struct {
		want    string
		records []Record
	}{
		{"<nil>", []Record{final(0, "n", "n")}},
		{"<nil>", []Record{&NodeRevoked{"m"}, by(BasisLog, "n", "m")}},
		{"<nil>", []Record{by(BasisUnspent, "o", "m"), final(0, "n", "n")}},
		{"not signed by m for the successor n", []Record{final(1, "n", "n")}},
		{"not signed by m for the successor o", []Record{final(0, "n", "o")}},
		{"succession is already recorded", []Record{final(0, "n", "n"), final(0, "n", "n")}},
		{"node n also holds these rows", []Record{final(0, "n", "n"), final(0, "o", "o")}},
		{"node n also holds these rows", []Record{final(0, "n", "n"), by(BasisLog, "o", "m")}},
		{"node m also holds these rows", []Record{by(BasisLog, "n", "m")}},
		{"was already revoked", []Record{final(0, "n", "n"), &NodeRevoked{"m"}}},
		{"must be two different nodes", []Record{by(BasisUnspent, "n", "stranger")}},
		{"<nil>", []Record{final(0, "n", "n"), &RowsMoved{"m", "n"}, destroyed(0)}},
		{"has not taken over", []Record{final(0, "n", "n"), &RowsMoved{"m", "o"}}},
		{"has not signed the destruction", []Record{final(0, "n", "n"), destroyed(1)}},
		{"no node has taken over", []Record{by(BasisUnspent, "n", "m"), destroyed(0)}},
		{"twice", []Record{final(0, "n", "n"), destroyed(0), destroyed(0)}},
		{"<nil>", []Record{replaced(9), final(0, "n", "n")}},
		{"has not signed the key", []Record{replaced(8)}},
		{"succession does not follow", []Record{replaced(9), by(BasisUnspent, "n", "m")}},
		{"succession does not follow", []Record{replaced(9), &NodeRevoked{"n"}}},
		{"is revoked", []Record{replaced(9), final(0, "n", "n"), replaced(9)}},
		{"is revoked", []Record{&NodeRevoked{"m"}, replaced(9)}},
		{"Basis field is unknown", []Record{by("hearsay", "n", "m")}},
	} {
		if _, err := replay(encoded(append(f.story(), c.records...))); !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%+v: %v, want %s", c.records[len(c.records)-1], err, c.want)
		}
	}
}

func TestSuccessorInheritsTheLargerOfEachDay(t *testing.T) {
	var price dp.Price
	for i := range price {
		price[i] = 1
	}
	paid := func(from, to dp.Day, n int64) *Days {
		return &Days{Rounds: dp.Counts{}.Add(dp.Window{From: from, To: to}, n), Last: 9}
	}
	before, err := Ledger{First: map[string]string{"old": "all"}, Accounts: map[string]*Account{
		"all": {Entry: price, Round: price, Most: 9, Paid: map[string]Paid{"old": {2, 2}}},
		"daily": {Round: price, Most: 9, Window: 2, Paid: map[string]Paid{"old": {4, 4}, "new": {1, 1}},
			Days: map[string]*Days{"old": paid(1, 3, 4), "new": paid(2, 4, 1)}},
	}}.Open(9)
	if err != nil {
		t.Fatal(err)
	}
	stored, _ := json.Marshal(before)
	after := before.After(&Succeeded{Succession: Succession{"new", "old", BasisLog}})
	// the entry price, two rounds, and that day's rounds
	for day, want := range []int64{3, 7, 7, 4, 3} {
		if got := after.Of("new").On(dp.Day(day))[0]; got != want {
			t.Errorf("day %d has paid %d, want %d", day, got, want)
		}
	}
	if after.First["new"] != "all" || after.Accounts["all"].Paid["new"] != (Paid{Rounds: 2}) {
		t.Errorf("first job %q, and %+v", after.First["new"], after.Accounts["all"].Paid)
	}
	if now, _ := json.Marshal(before); string(now) != string(stored) || before.Of("new").On(0)[0] != 0 {
		t.Error("the earlier ledger has changed")
	}
}
