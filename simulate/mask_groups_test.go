package simulate

import (
	"context"
	"errors"
	"log/slog"
	"path/filepath"
	"slices"
	"testing"

	"choir.example/fedavg"
	"choir.example/internal/job/mechanism"
	"choir.example/internal/testutil/testseed"
	"choir.example/internal/testutil/tier"
	"choir.example/model"
	"choir.example/simulate/attack"
	"choir.example/simulate/internal/fixture"
	"choir.example/simulate/partition"
)

// vanishing returns a masked experiment with a tiny model, nodes of unequal size, and the given
// drop-out rate.
func vanishing(t *testing.T, nodes, rounds int, dropout float64) Experiment {
	x := manyNodes(t, nodes, 20*nodes, 4)
	x.Architecture = model.Architecture{Name: "mlp", Hidden: []int{4}}
	x.Partition = partition.Settings{Kind: "quantity-power-law", Nodes: nodes, Exponent: 1}
	x.Rounds, x.Cohort, x.Fleet = rounds, CohortSettings{}, FleetSettings{Dropout: dropout}
	x.Privacy = fedavg.Privacy{Updates: mechanism.Masked}
	return x
}

// Real nodes that use secure aggregation, and drop out at any step, produce exactly the same models
// as math fidelity.
func TestFidelitiesAgreeOnMasks(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	x := vanishing(t, 9, 4, .3)
	x.Strategy.Name = "scaffold"
	sameModels(t, x, RunConfig{Seed: 5})
	tr, err := newTrial(x, RunConfig{Seed: 5})
	if err != nil {
		t.Fatal(err)
	}
	steps := map[string]bool{}
	for round := range x.Rounds {
		for _, d := range tr.participation(round + 1).sampled {
			if d.nodeOutcome == outcomeDropped || d.dropoutStep != "" {
				steps[d.dropoutStep] = true
			}
		}
	}
	if len(steps) != 5 {
		t.Errorf("nodes left only at %v", steps)
	}
}

// Both fidelities agree for each kind of training that secure aggregation supports.
func TestFidelitiesAgreeOnMaskedKinds(t *testing.T) {
	tier.Costly.Require(t)
	t.Parallel()
	for name, change := range map[string]func(*testing.T, *Experiment){
		"chacha20, 8 bits": func(_ *testing.T, x *Experiment) {
			x.Privacy.Cipher, x.Compression.Bits = "chacha20", 8
		},
		"over-selection": func(_ *testing.T, x *Experiment) {
			x.Cohort.Nodes, x.Fleet.OverSelection = 5, .2
		},
		"liars": func(_ *testing.T, x *Experiment) {
			x.Fleet.Liars = attack.Settings{Attack: "inner-product", Nodes: 2, Scale: 5}
		},
		"trees": func(_ *testing.T, x *Experiment) {
			*x = maskedShoppers(4, 3)
			x.Architecture = model.Architecture{Name: "trees", Depth: 2}
		},
		"private": func(_ *testing.T, x *Experiment) {
			*x = maskedShoppers(5, 2)
			x.Privacy.Protect, x.Privacy.Epsilon, x.Fleet.Dropout = fedavg.ProtectExample, 3, .2
		},
		"trainer": func(t *testing.T, x *Experiment) {
			_, external := logisticPair(t)
			external.Privacy = x.Privacy
			*x = external
		},
	} {
		t.Run(name, func(t *testing.T) {
			x := vanishing(t, 7, 2, .15)
			change(t, &x)
			sameModels(t, x, RunConfig{Seed: 5, Workers: 2})
		})
	}
}

// A run that is stopped during a masked round produces the same models when resumed, even though
// its nodes have lost their secrets.
func TestMaskedSystemResumes(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	x := vanishing(t, 7, 4, .15)
	want, _ := digests(t, x, RunConfig{Seed: 5})
	ctx, stop := context.WithCancel(fixture.Context(t))
	cfg := RunConfig{Seed: 5, Fidelity: System, Dir: filepath.Join(t.TempDir(), "run"),
		Log: slog.New(stopAt{slog.DiscardHandler, "update has a receipt", stop})}
	if _, err := Run(ctx, x, cfg); !errors.Is(err, context.Canceled) {
		t.Fatal(err)
	}
	if got, _ := digests(t, x, cfg); !slices.Equal(got, want) {
		t.Errorf("models %v, want %v", got, want)
	}
}

// stopAt stops a run when the run logs a given message.
type stopAt struct {
	slog.Handler
	message string
	stop    func()
}

func (stopAt) Enabled(context.Context, slog.Level) bool { return true }
func (s stopAt) WithAttrs([]slog.Attr) slog.Handler     { return s }

func (s stopAt) Handle(_ context.Context, r slog.Record) error {
	if r.Message == s.message {
		s.stop()
	}
	return nil
}

// One of two groups loses too many members. In both fidelities, the model includes only the other
// group's updates.
func TestFidelitiesAgreeOnLostGroups(t *testing.T) {
	tier.Costly.Require(t)
	t.Parallel()
	x := vanishing(t, 76, 1, .5)
	sameModels(t, x, RunConfig{Seed: 6})
	if _, r := digests(t, x, RunConfig{Seed: 6}); r.Groups != (GroupCount{Formed: 2, Counted: 1}) {
		t.Errorf("groups %+v, want one of two", r.Groups)
	}
}

// A tenth of 500 nodes drop out of each round, at random steps. 99 of 100 rounds count every group.
// The run fails if the groups that its coordinators count differ from those in the results.
func TestMaskedFleetOf500(t *testing.T) {
	tier.Scale.Require(t)
	x := vanishing(t, 500, tier.Size(5), .1)
	r, err := Run(testseed.Context(t), x, RunConfig{Seed: 1, Fidelity: System,
		Progress: func(p Point) {
			t.Logf("round %d: %d nodes left, %d updates, %d of %d groups", p.Round, p.Dropped, p.Counted,
				p.GroupsCounted, p.Groups)
		}})
	if err != nil {
		t.Fatal(err)
	}
	t.Logf("%d of %d rounds counted every group; %.1f s a round", r.Groups.WholeRounds, r.Rounds,
		r.SecondsPerRound)
	if 100*r.Groups.WholeRounds < 99*x.Rounds {
		t.Error("want 99 of 100")
	}
}
