package secagg

import (
	"bytes"
	"encoding/hex"
	"errors"
	"slices"
	"testing"

	"choir.example/internal/testutil/tier"
)

// probes returns the probes of the given members. Broken members flip one bit of their masked
// zeros.
func (r *round) probes(who, broken Set) Messages {
	r.Helper()
	probes := make(Messages, len(r.nodes))
	for i := range who.All() {
		zeros := must(r.nodes[i].MaskZeros())
		if broken.Has(i) {
			zeros[len(zeros)-8] ^= 1
		}
		probes[i] = must(r.nodes[i].SignProbe(zeros))
		ok(r, r.view.CheckProbe(i, probes[i]))
	}
	return probes
}

func TestProbeNamesWrongMaskers(t *testing.T) {
	tier.Long.Require(t)
	r := newRound(t, 5, usual)
	r.share(r.all()).finish(r.all())
	for who := range Set(32) {
		for broken := range Set(32) {
			if !broken.within(who) {
				continue
			}
			want, nobodyAgrees := broken, who != 0 && broken == who
			if nobodyAgrees { // the coordinator that checks them may be the broken one
				want = 0
			}
			got, err := r.view.WrongMaskers(r.probes(who, broken))
			if got != want || (err != nil) != nobodyAgrees {
				t.Fatalf("probes of %05b, wrong ones of %05b: named %05b, %v", who, broken, got, err)
			}
		}
	}
}

// Nodes with different secrets and inputs produce the same probe, and a probe is not a valid input
// of the round.
func TestProbeHoldsNothingOfTheNode(t *testing.T) {
	for _, cipher := range []Cipher{AES, ChaCha20} {
		r := newRound(t, 3, usual)
		r.layout.Cipher = cipher
		r.share(r.all()).mask(r.all())
		public := r.view.maskZeros()
		for i, n := range r.nodes {
			if !bytes.Equal(must(n.MaskZeros()), public) {
				t.Errorf("the probe of node %d does not follow from the view", i)
			}
		}
		s := must(DecodeSum(public))
		if s.view == r.view.digest || !s.isOf(s.view, r.layout) || len(public) != len(r.inputs[0]) {
			t.Errorf("the probe has the round's view, or another layout: %+v", s.layout)
		}
		if zeros := bytes.Count(s.data, []byte{0}); zeros > len(s.data)/4 {
			t.Errorf("%d of %d bytes have no mask", zeros, len(s.data))
		}
	}
}

func TestProbeNeedsAMaskedInput(t *testing.T) {
	r := newRound(t, 3, usual)
	r.share(r.all()).open(r.all())
	r.nodes[1].Erase()
	for _, n := range r.nodes {
		_, masking := n.MaskZeros()
		_, signing := n.SignProbe(nil)
		if !errors.Is(masking, errStep) || !errors.Is(signing, errStep) {
			t.Errorf("at step %d: %v; %v", n.step, masking, signing)
		}
	}
}

func TestProbeIsBoundToMemberAndView(t *testing.T) {
	r := newRound(t, 3, usual)
	other := newRound(t, 3, usual, func(_ int, c *Config) { c.Work[0]++ })
	msg := r.share(r.all()).mask(r.all()).probes(setOf(0), 0)[0]
	other.share(other.all()).mask(other.all())
	for _, err := range []error{r.view.CheckProbe(1, msg), r.view.CheckProbe(3, msg),
		other.view.CheckProbe(0, msg)} {
		if err == nil {
			t.Error("a probe passes for another member or view")
		}
	}
}

// This test checks the test vector in DESIGN.md.
func TestKnownProbe(t *testing.T) {
	v := &View{digest: digest("self-test"), layout: Layout{AES, []Section{
		{2100, 31, true, false, false}, {70, 13, false, false, false}, {5, 64, true, false, false},
	}}}
	const want = "6791b633a51708480d48ad50c7cc2484c04bf65a3c34d782ba7a8ae7efc4e15b"
	if got := digest("probe", v.maskZeros()); hex.EncodeToString(got[:]) != want {
		t.Errorf("the probe's hash is %x", got)
	}
}

// probeTargets returns the fuzz targets for probes, given a round in which node 3 dropped out.
func probeTargets(r *round) []target {
	probes := r.probes(setOf(0, 1, 2), 0)
	return []target{{probes[0], func(t *testing.T, msg []byte) error {
		if wrong, _ := r.view.WrongMaskers(slices.Concat(Messages{msg}, probes[1:])); wrong > 1 {
			t.Fatalf("the probe of member 0 names %04b", wrong)
		}
		return r.view.CheckProbe(0, msg)
	}, true}}
}
