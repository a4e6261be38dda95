package audit

import (
	"crypto/ed25519"
	"crypto/rand"
	"strings"
	"testing"
	"time"

	"choir.example/privacy/seal"
)

// Only the federation's root can authorise a restore. The restore must start from the log that its
// record names, be done by a coordinator that the root certified, and use a new number.
func TestRestorationIsChecked(t *testing.T) {
	now := time.Now()
	newRoot := func(cluster string) *seal.Root {
		root, err := seal.NewRoot(cluster, now, rand.Reader)
		if err != nil {
			t.Fatal(err)
		}
		return root
	}
	newKey := func() ed25519.PublicKey {
		key, err := seal.NewKey(rand.Reader)
		if err != nil {
			t.Fatal(err)
		}
		return key.Public().(ed25519.PublicKey)
	}
	root, stranger := newRoot("shop"), newRoot("shop")
	tree := [32]byte{7}
	restored := func(by *seal.Root, change func(*Restored)) *Restored {
		chain, err := by.Certify(seal.RoleCoordinator, "new", newKey(), now, time.Hour)
		if err != nil {
			t.Fatal(err)
		}
		issuer, err := by.CertifyIssuer("new", newKey(), now, time.Hour)
		if err != nil {
			t.Fatal(err)
		}
		r := &Restored{Cluster: "shop", Number: 3, Records: 9, Root: tree,
			Coordinator: Coordinator{"new", "a:1", chain}, Issuer: issuer, TimeMS: now.UnixMilli()}
		change(r)
		r.Signature = root.SignRestoration(r.Message())
		return r
	}
	same := func(*Restored) {}
	late := restored(root, same)
	late.Records = 8 // modified after signing
	for name, c := range map[string]struct {
		record *Restored
		want   string // "" if it is valid
	}{
		"good":    {restored(root, same), ""},
		"changed": {late, "the restore was signed for a different log"},
		"of a longer log": {restored(root, func(r *Restored) { r.Records++ }),
			"the restore was signed for a different log"},
		"of another history": {restored(root, func(r *Restored) { r.Root[0]++ }),
			"the restore was signed for a different log"},
		"number used before": {restored(root, func(r *Restored) { r.Number = 2 }),
			"is not greater than the previous restore number 2"},
		"number too high": {restored(root,
			func(r *Restored) { r.Number = MaxRestores + 1 }), "expected 1 to 4000"},
		"another federation": {restored(root, func(r *Restored) { r.Cluster = "bank" }),
			`federation "bank"`},
		"another root's coordinator": {restored(stranger, same), "does not belong to this federation"},
		"another name than is certified": {restored(root,
			func(r *Restored) { r.Coordinator.Name = "old" }),
			"the certificate was issued to coordinator new"},
	} {
		err := CheckRestoration(root.Certificate(), c.record, 2, 9, tree)
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v, want %q", name, err, c.want)
		}
	}
	if err := restored(root, same).Verify(stranger.Certificate()); err == nil {
		t.Error("a node takes it from another root")
	}
}
