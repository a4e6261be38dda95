package training

import (
	"reflect"
	"slices"
	"testing"

	"choir.example/fedavg"
	"choir.example/internal/job/protect"
	"choir.example/internal/protocol/device"
	"choir.example/node/internal/policy"
	"choir.example/node/internal/storetest"
	choirv1 "choir.example/proto/choir/v1"
)

// newCentralTrainer returns a device in a job that allows three contributions.
func newCentralTrainer(t *testing.T, rows int) *privateTrainer {
	b := newPrivateTrainer(t, rows, 1)
	p, err := protect.Plan(
		fedavg.Privacy{Protect: "node", Epsilon: 8, Contributions: 3, Statistics: true}, 2)
	b.ok(err)
	b.settings.Privacy, b.settings.Population, b.Name = p, "devices", device.Name(make([]byte, 32))
	return b
}

func (b *privateTrainer) deviceRound(round uint64, attempt uint32) *choirv1.Task {
	t := b.round(round, attempt)
	t.Job.Goal, t.Job.MinimumExamples = 10, 0
	return t
}

func TestCentralDevicePaysForEachAttempt(t *testing.T) {
	b := newCentralTrainer(t, 20)
	for attempt, round := range []uint64{0, 1, 1} {
		b.do(b.deviceRound(round, uint32(attempt)))
		b.restart()
	}
	if spent := b.Ledger.Spent(b.Policy).Epsilon; spent < 7.9 || spent > 8 {
		t.Errorf("spent epsilon %v", spent)
	}
	b.refuses(b.deviceRound(2, 1), "needs other devices")
	b.settings.Local.LearningRate++
	b.refuses(b.deviceRound(2, 1), "needs other devices")
}

func TestCentralDeviceRevealsOnlyItsVector(t *testing.T) {
	usual := newCentralTrainer(t, 20)
	want := usual.do(usual.deviceRound(1, 1))
	if slices.Max(want.Vectors[0]) == 0 || want.Weight != 1 {
		t.Fatalf("update %+v", want)
	}
	clear(want.Vectors[0])
	for name, change := range map[string]func(*privateTrainer){
		"no table": func(b *privateTrainer) { b.Tables = storetest.Tables(t, t.TempDir()) },
		"no rows":  func(b *privateTrainer) { b.Tables = newTestTrainer(t, "", 0, 0).Tables },
		"diverged": func(b *privateTrainer) {
			b.settings.Local = fedavg.LocalSettings{LearningRate: 1e38, Epochs: 9}
		},
	} {
		b := newCentralTrainer(t, 20)
		change(b)
		needs, err := b.RequirementsOf(NewTask(b.deviceRound(1, 1)))
		b.ok(err)
		got := b.do(b.deviceRound(1, 1))
		got.Scalars = want.Scalars[:len(got.Scalars)] // nil and empty are encoded alike
		if !reflect.DeepEqual(got, want) || b.UnfitReason(needs) != nil ||
			b.Ledger.Spent(b.Policy).Epsilon != usual.Ledger.Spent(b.Policy).Epsilon {
			t.Errorf("%s: got %+v, want %+v at the same cost", name, got, want)
		}
	}
}

func TestCentralNoiseNeedsTheOwnersConsent(t *testing.T) {
	b := newCentralTrainer(t, 20)
	for _, b.Policy = range []policy.Rules{{Protect: "example"}, {User: "who"}, {Epsilon: 5}} {
		b.refuses(b.deviceRound(1, 1), "trust_coordinators")
	}
	b.Policy.TrustCoordinators = true
	b.do(b.deviceRound(1, 1))
	b.refuses(b.deviceRound(2, 1), "allows epsilon 5")
}
