package secagg

import (
	"bytes"
	"errors"
	"slices"
	"testing"
)

func TestGuardBothSharesOfANodeAreNeverGiven(t *testing.T) {
	s := newSpy(newRound(t, 4, usual), 0)
	s.collect(s.all(), s.all())
	s.tell(s.all(), s.all())
	if s.press() != s.all() {
		t.Fatal("an honest request was refused")
	}
	s.tell(s.all(), s.all().without(0)) // now claim that node 0 has dropped out
	s.press()
	if s.reads(0) {
		t.Fatal("the coordinator read node 0")
	}
	if _, err := s.nodes[1].Confirm(s.all().without(0)); err == nil {
		t.Error("a node confirmed a second set of survivors")
	}
}

// Each node reveals only one share per peer. But the coordinator sends each node a different
// survivor list, in order to collect six shares of node 0's seed and six shares of the key of each
// peer that node 0 masked with.
func TestGuardOtherSurvivorsForEachNodeAreNotConfirmed(t *testing.T) {
	s := newSpy(newRound(t, 9, usual), setOf(8))
	few := setOf(0, 1, 2, 3, 4, 8)
	s.collect(setOf(0), few)
	s.collect(s.all().without(0), s.all())
	s.tell(setOf(0), few)
	for i, lost := range []Set{
		1: setOf(2, 3, 4), 2: setOf(1, 3, 4), 3: setOf(1, 2, 4), 4: setOf(1, 2, 3),
		5: setOf(1, 2, 3), 6: setOf(1, 2, 4), 7: setOf(3, 4),
	} {
		s.tell(setOf(i).without(0), s.all()&^lost)
	}
	if answered := s.press(); answered != 0 || s.reads(0) {
		t.Fatalf("%d nodes answered; node 0 was read: %v", answered.Len(), s.reads(0))
	}
}

// The coordinator sends node 0 a list of sharers whose other honest members it reports to everyone
// as dropped out. All nodes receive the same survivor list.
func TestGuardFewerSharersForTheVictimGiveNoShares(t *testing.T) {
	s := newSpy(newRound(t, 10, usual), setOf(9))
	if _, err := s.nodes[0].Open(s.boxes(0, setOf(0, 1, 2, 3, 9))); !errors.Is(err, ErrTooFew) {
		t.Errorf("five sharers of six: %v", err)
	}
	s.collect(setOf(0), setOf(0, 1, 2, 3, 4, 9))
	s.collect(s.all().without(0), s.all())
	s.tell(s.all(), setOf(0, 5, 6, 7, 8, 9))
	if answered := s.press(); answered != 0 || s.reads(0) {
		t.Fatalf("%d nodes answered; node 0 was read: %v", answered.Len(), s.reads(0))
	}
}

func TestNodesThatWereToldOtherSharersOrLayoutsDoNotConfirmEachOther(t *testing.T) {
	for _, lie := range []string{"sharers", "layout"} {
		s := newSpy(newRound(t, 4, usual), 0)
		s.collect(setOf(1, 2), s.all())
		if lie == "sharers" {
			s.collect(setOf(0), setOf(0, 1, 2))
		} else {
			s.layout.Cipher = ChaCha20
			s.collect(setOf(0), s.all())
		}
		s.tell(s.all(), setOf(0, 1, 2))
		if s.press() != 0 {
			t.Errorf("nodes answered although one had another view of the %s", lie)
		}
	}
}

// Two colluders sign two survivor lists, one with node 0 and one without. At t = 6, each list needs
// four of the eight honest nodes. At t = 7, each needs five.
func TestGuardTwoColludersNeedAThresholdForTwo(t *testing.T) {
	for colluders, read := range map[int]bool{1: true, 2: false} {
		s := newSpy(newRound(t, 10, Terms{2, colluders}), setOf(8, 9))
		s.collect(s.all(), s.all())
		s.tell(setOf(0, 1, 2, 3), s.all())
		s.tell(setOf(4, 5, 6, 7), s.all().without(0))
		s.press()
		if s.reads(0) != read {
			t.Errorf("with colluders: %d, node 0 was read: %v", colluders, !read)
		}
	}
}

func TestGuardOneSignatureCountsOnce(t *testing.T) {
	r := newRound(t, 5, usual) // t = 4
	survivors := setOf(0, 1, 2, 3)
	r.share(r.all()).mask(survivors).confirm(survivors, survivors)
	c, p := r.confirmations, r.prepared[0]
	outsider := sign(identity(4), "confirmation", outcome(p.view, survivors), nil)
	certificate := func(signers Set, signatures ...[]byte) []byte {
		return append(le.AppendUint64(nil, uint64(signers)), slices.Concat(signatures...)...)
	}
	for what, bad := range map[string][]byte{
		"one signature four times":    certificate(survivors, c[1], c[1], c[1], c[1]),
		"the same under one name":     certificate(setOf(1), c[1], c[1], c[1], c[1]),
		"one signature twice":         certificate(survivors, c[0], c[1], c[2], c[2]),
		"three signatures":            certificate(setOf(0, 1, 2), c[0], c[1], c[2]),
		"the signature of a lost one": certificate(setOf(0, 1, 2, 4), c[0], c[1], c[2], outsider),
	} {
		if _, err := p.Unmask(bad); err == nil {
			t.Errorf("the node answered to %s", what)
		}
	}
	_, err := p.Unmask(certificate(survivors, c[0], c[1], c[2], c[3]))
	ok(t, err)
}

func TestAStoredAnswerIsTheSameAfterARestart(t *testing.T) {
	r := newRound(t, 4, usual)
	r.share(r.all()).finish(setOf(0, 1, 3))
	stored := r.prepared[3].Encode()
	p, err := DecodePrepared(stored)
	ok(t, err)
	clear(stored)
	certificate := must(r.group.Certificate(r.confirmations))
	answer, err := p.Unmask(certificate)
	ok(t, err)
	if !bytes.Equal(answer, r.answers[3]) || !bytes.Equal(p.Confirmation(), r.confirmations[3]) ||
		p.Set() != setOf(0, 1, 3) || !p.Survivors()[2].Equal(public(3)) {
		t.Error("the stored answer differs")
	}
	p.Erase()
	if _, err := p.Unmask(certificate); err == nil {
		t.Error("an erased answer was given")
	}
	if _, err := DecodePrepared(p.Encode()); err == nil {
		t.Error("an erased answer was read back")
	}
}
