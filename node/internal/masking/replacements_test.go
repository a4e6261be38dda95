package masking

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"errors"
	"log/slog"
	"slices"
	"testing"

	"choir.example/internal/secagg"
	"choir.example/privacy/audit"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"
)

func keyOf(name byte) ed25519.PrivateKey {
	return ed25519.NewKeyFromSeed(append(make([]byte, 31), name))
}

func keysOf(names string) (keys []ed25519.PublicKey) {
	for _, name := range []byte(names) {
		keys = append(keys, keyOf(name).Public().(ed25519.PublicKey))
	}
	return keys
}

func pinsOf(names string) (pins [][32]byte) {
	for _, key := range keysOf(names) {
		pins = append(pins, seal.KeyFingerprint(key))
	}
	return distinctPins(pins)
}

func moved(from, to byte) *audit.KeyReplaced {
	r := &audit.KeyReplaced{Cluster: "shops", From: string(from), Node: string(to)}
	r.Delegate(keyOf(from), keyOf(0))
	r.Accept(keyOf(0), keyOf(to))
	return r
}

// follow restarts node a, whose coordinator offers the given records one at a time. A nil record
// lacks the signatures of a majority.
func follow(t *testing.T, dir, pins string, offered ...audit.Record) (*Work, error) {
	all := New(Deps{Key: keyOf('a'), Log: slog.New(slog.DiscardHandler), Records: openRecords(t, dir),
		Committed: func(context.Context, []byte) (r audit.Record, _ error) {
			if r, offered = offered[0], offered[1:]; r == nil {
				return nil, errors.New("too few signatures")
			}
			return r, nil
		},
		Replacements: func(_ context.Context, _ *choirv1.ReplacementsRequest,
			take func([][]byte) error) error {
			return take(make([][]byte, min(len(offered), 1)))
		}})
	w := &Work{Owner: secagg.Demand{Peers: pinsOf(pins)},
		Task: &choirv1.Task{Key: &choirv1.RoundKey{Job: "j"}, LastReplacement: uint64(len(offered))}}
	return w, all.FollowMoves(t.Context(), w)
}

func TestGuardPinsFollowOnlyASignedFirstMove(t *testing.T) {
	dir := t.TempDir()
	if _, err := follow(t, dir, "bc", moved('z', 'a'), moved('b', 'd'), moved('d', 'e')); err != nil {
		t.Fatal(err)
	}
	forged := moved('c', 'x')
	forged.Accept(keyOf('x'), keyOf('x'))
	for name, r := range map[string]audit.Record{"a forged move": forged, "no majority": nil,
		"a second successor": moved('b', 'x'), "a return to an old key": moved('e', 'b'),
		"a restore": &audit.Succeeded{}} {
		if _, err := follow(t, dir, "bc", r); err == nil {
			t.Errorf("the node accepts %s", name)
		}
	}
	// The coordinator now conceals all moves.
	for listed, want := range map[string]string{"bc": "ce", "bcde": "ce", "cz": "c", "z": "", "": ""} {
		w, err := follow(t, dir, listed)
		if got := w.Owner.Peers; err != nil || !slices.Equal(got, pinsOf(want)) ||
			(got == nil) != (listed == "") {
			t.Errorf("the pins %q do not become %q: %v", listed, want, err)
		}
	}
}

func TestGuardOnlyASuccessorTakesAPlaceInASet(t *testing.T) {
	for _, recorded := range []string{"abc", "acd"} {
		dir := t.TempDir()
		r, content := openRecords(t, dir), metricsSumID(1)
		w, err := follow(t, dir, "", moved('b', 'd'), moved('x', 'y'), moved('d', 'e'), moved('c', 'f'))
		if err := cmp.Or(err, r.pinSet("j", sumID{content, digestOf(keysOf(recorded))})); err != nil {
			t.Fatal(err)
		}
		for set, want := range map[string]bool{"aef": true, "aey": false, "aefy": false,
			"abef": false, "abc": false} {
			var members []secagg.Member
			for _, key := range keysOf(set) {
				members = append(members, secagg.Member{Key: key})
			}
			err := cmp.Or(w.moves.checkGroup(members, 1<<len(set)-1),
				r.pinSet("j", r.identify(w, content, keysOf(set))))
			if (err == nil) != want {
				t.Errorf("set %s after %s: %v", set, recorded, err)
			}
		}
	}
}
