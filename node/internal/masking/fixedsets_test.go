package masking

import (
	"context"
	"crypto/rand"
	"errors"
	"strings"
	"testing"

	"choir.example/internal/job/weight"
	"choir.example/internal/secagg"
	"choir.example/privacy/audit"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"
)

func openRecords(t *testing.T, dir string) *Records {
	t.Helper()
	box, err := seal.OpenKeys(dir, rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	r, err := OpenRecords(dir, box, "shops", false)
	if err != nil || r.create() != nil {
		t.Fatal(err)
	}
	return r
}

func TestGuardANodeRemembersItsSet(t *testing.T) {
	dir, own, other := t.TempDir(), [32]byte{1}, [32]byte{2}
	if err := openRecords(t, dir).pinSet("j", sumID{metricsSumID(1), own}); err != nil {
		t.Fatal(err)
	}
	r := openRecords(t, dir)
	u, _ := r.history("j")
	for run := range 2 * maxSums {
		u = u.with(sumID{content: [32]byte{1, byte(run), byte(run >> 8)}})
	}
	if u.allows(9, sumID{metricsSumID(1), other}) == nil ||
		r.pinSet("j", sumID{metricsSumID(1), other}) == nil {
		t.Error("it takes another set")
	}
	if err := errors.Join(u.allows(9, sumID{metricsSumID(1), own}),
		r.pinSet("j", sumID{metricsSumID(70), other}),
		r.pinSet("k", sumID{metricsSumID(70), other})); err != nil {
		t.Error(err)
	}
	if r.pinSet("j", sumID{metricsSumID(70), own}) == nil ||
		r.pinSet("k", sumID{metricsSumID(1), own}) == nil {
		t.Error("it takes a second set after one regrouping")
	}
}

func TestGuardOnlyALoggedRegroupingFreesANode(t *testing.T) {
	r := openRecords(t, t.TempDir())
	if err := r.pinSet("j", sumID{metricsSumID(1), [32]byte{1}}); err != nil {
		t.Fatal(err)
	}
	regrouped := &audit.JobControlled{Job: "j", Action: audit.ActionRegroup}
	for name, c := range map[string]struct {
		grouping, want uint64
		proved         audit.Record
	}{
		"a task without sets":   {0, 1, nil},
		"a regrouping":          {7, 7, regrouped},
		"no majority":           {7, 0, nil},
		"an earlier regrouping": {8, 0, regrouped},
		"another job's":         {7, 0, &audit.JobControlled{Job: "k", Action: audit.ActionRegroup}},
		"another action":        {7, 0, &audit.JobControlled{Job: "j", Action: "pause"}},
	} {
		all := New(Deps{Records: r, Committed: func(context.Context, []byte) (audit.Record, error) {
			if c.proved == nil {
				return nil, errors.New("too few signatures")
			}
			return c.proved, nil
		}})
		proof := audit.Proof{Record: audit.Encode(regrouped), Leaf: 7, Head: audit.Head{Size: 9}}
		got, err := all.Grouping(t.Context(), &choirv1.Task{Key: &choirv1.RoundKey{Job: "j"},
			Grouping: c.grouping, Regrouping: proof.Encode()})
		if got != c.want || (err != nil) != (c.want == 0) {
			t.Errorf("%s: grouping %d, %v", name, got, err)
		}
	}
}

func TestOnlyAnotherSetNeedsARegrouping(t *testing.T) {
	heavy := checkShare(weight.Sum{Own: 512, Peers: []uint64{32, 32}, Honest: 1}, .6)
	for err, want := range map[error]bool{errOtherSet: true, secagg.ErrDemand: true, heavy: false} {
		if got := withRegroupHint(err, "j").Error(); strings.Contains(got, "job regroup j") != want {
			t.Errorf("the log says %q", got)
		}
	}
}
