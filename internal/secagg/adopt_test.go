package secagg

import (
	"crypto/sha256"
	"errors"
	"testing"
)

var ownWork, otherWork = sha256.Sum256([]byte("a model")), sha256.Sum256([]byte("another"))

// ahead returns a round whose nodes have exchanged and decrypted their shares before receiving any
// work.
func ahead(t *testing.T, n int) *round {
	r := newRound(t, n, usual, func(_ int, c *Config) { c.Ahead = true })
	return r.share(r.all()).open(r.all())
}

func (r *round) adopt(i int, change func(*Config)) error {
	now := r.nodes[i].config
	now.Ahead, now.Work = false, ownWork
	change(&now)
	return r.nodes[i].Adopt(now)
}

// The victim is given a different model. Its input is then invalid in the other nodes' view, and
// their confirmations are invalid in the victim's view.
func TestGuardAdoptedSetupBindsTheWork(t *testing.T) {
	r, others := ahead(t, 4), setOf(1, 2, 3)
	if _, err := r.nodes[0].Mask(nil, r.layout, r.input(0)); err == nil {
		t.Fatal("a node masked before it knew its work")
	}
	ok(t, r.adopt(0, func(c *Config) { c.Work = otherWork }))
	for i := range others.All() {
		ok(t, r.adopt(i, func(*Config) {}))
	}
	if r.adopt(1, func(c *Config) { c.Work = otherWork }) == nil {
		t.Error("a node adopted its setup twice")
	}
	r.group = (&Roster{Groups: []*Group{r.group}}).Adopt(ownWork).Groups[0]
	r.mask(r.all()).confirm(others, r.all())
	if _, err := r.view.ReadInput(0, r.inputs[0]); err == nil {
		t.Error("an input for other work was taken")
	}
	certificate := must(r.group.Certificate(r.confirmations))
	if _, err := must(r.nodes[0].Confirm(r.all())).Unmask(certificate); err == nil {
		t.Error("the victim answered for nodes with other work")
	}
}

func TestGuardChangedAnnouncementDropsOut(t *testing.T) {
	changes := []func(*Config){
		func(c *Config) { c.Weight++ },
		func(c *Config) { c.Evaluated = true },
		func(c *Config) { c.Owner.HideAmong = 3 },
		func(c *Config) { c.Owner.Peers = pins() },
	}
	r, rest := ahead(t, 10), setOf(4, 5, 6, 7, 8, 9)
	for i, change := range changes {
		err := r.adopt(i, change)
		if _, masks := r.nodes[i].Mask(nil, r.layout, r.input(i)); !errors.Is(err, ErrChanged) ||
			masks == nil || r.adopt(i, func(*Config) {}) == nil {
			t.Errorf("change %d: %v; then it masks: %v", i, err, masks)
		}
	}
	for i := range rest.All() {
		ok(t, r.adopt(i, func(*Config) {}))
	}
	r.group = r.group.withWork(ownWork)
	r.finish(rest).wantSum(rest)
}
