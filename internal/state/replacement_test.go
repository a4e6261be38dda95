package state_test

import (
	"crypto/ed25519"
	"fmt"
	"testing"

	"choir.example/privacy/audit"
)

func (f *fleet) move(from, to, signer string) {
	key := func(name string) ed25519.PrivateKey {
		return ed25519.NewKeyFromSeed(digestOf("key of " + name))
	}
	r := &audit.KeyReplaced{Cluster: "shop", From: from, Node: to}
	r.Delegate(key(signer), key("move"))
	r.Accept(key("move"), key(to))
	f.tell(`succeed_node { record: $succeed(%s %s final) replacement: %s time_ms: 5000 }`,
		to, from, quoted(audit.Encode(r)))
}

// formingASet returns a fleet whose open round is about to make o, p and q a fixed set.
func formingASet(t *testing.T) *fleet {
	f := trainedBeforeSets(t)
	f.tell(`adopt_protocol { version: 6 voters: %d }`, f.before.RosterVersion())
	for _, name := range "opqrst" {
		f.tell(`enrol { token_id: "t" secret_hash: @secret name: "%c" public_key: $key(%[1]c)
			time_ms: 2000 }`, name)
	}
	f.must(f.inSets("opq", "7"))
	return f
}

func TestGuardASuccessorTakesItsPredecessorsPlace(t *testing.T) {
	f := formingASet(t)
	f.move("o", "r", "o")
	f.must(f.share("opq"))
	f.must(f.abandon(""))
	f.must(f.inSets("pqr", "7"))
	f.must(f.abandon(""))
	f.move("r", "s", "r")
	j := f.job()
	got := fmt.Sprint(j.Grouping, j.Fixed, f.before.Successors(j))
	if want := "1 [[p q s]] map[]"; got != want {
		t.Errorf("the grouping, sets and barred nodes are %s; want %s", got, want)
	}
	f.refuses(f.inSets("pqst", "11"), "does not match the job's fixed sets")
	f.must(f.inSets("pqst", "7"))
}

func TestGuardOtherSuccessionsLeaveTheSet(t *testing.T) {
	for name, succeed := range map[string]func(*fleet){
		"another signer": func(f *fleet) { f.move("o", "r", "p") },
		"a member":       func(f *fleet) { f.move("o", "p", "o") },
		"a revoked key": func(f *fleet) {
			f.tell(`revoke_node { name: "o" }`)
			f.move("o", "r", "o")
		},
		"a final backup": func(f *fleet) {
			f.tell(`succeed_node { record: $succeed(r o final) time_ms: 5000 }`)
		},
	} {
		f := formingASet(t)
		f.must(f.share("opq"))
		f.must(f.abandon(""))
		succeed(f)
		if got := fmt.Sprint(f.job().Fixed, f.before.Replacements); got != "[[o p q]] []" {
			t.Errorf("%s: the sets and replacements are %s", name, got)
		}
	}
}
