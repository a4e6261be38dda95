package simulate

import (
	"slices"
	"testing"

	"choir.example/fedavg"
	"choir.example/internal/testutil/tier"
	"choir.example/simulate/partition"
)

// rotating returns a masked experiment with the codec, whose model is just large enough for updates
// to be rotated.
func rotating(t *testing.T, nodes, rounds int, dropout float64) Experiment {
	x := vanishing(t, nodes, rounds, dropout)
	x.Architecture.Hidden, x.Compression.Codec = []int{64, 64}, fedavg.CodecAdaptive
	return x
}

// One node has most of the rows. When it joins a cohort of small nodes, the sum wraps around.
func TestFidelitiesAgreeOnAWrap(t *testing.T) {
	tier.Long.Require(t)
	x := rotating(t, 6, 5, 0)
	x.Own = manyNodes(t, 6, 1200, 4).Own
	x.Partition = partition.Settings{Kind: "quantity-power-law", Nodes: 6, Exponent: 6, Least: 2}
	x.Strategy.Name, x.Cohort.Nodes, x.Local.Batch = "scaffold", 3, 2
	x.Local.LearningRate = .01
	_, r := digests(t, x, RunConfig{Seed: 3})
	if want := []SkippedRound{{2, reasonOverflow}}; !slices.Equal(r.Skipped, want) {
		t.Errorf("rounds without a model: %v, want %v", r.Skipped, want)
	}
	sameModels(t, x, RunConfig{Seed: 3})
}

func TestTheCodecLeavesSharedNoiseExact(t *testing.T) {
	tier.Long.Require(t)
	x := maskedShoppers(3, 3)
	x.Architecture.Hidden = []int{64, 64}
	x.Privacy.Protect, x.Privacy.Epsilon, x.Privacy.Noise = fedavg.ProtectExample, 3, "shared"
	x.Privacy.SampleRate = .02
	_, exact := digests(t, x, RunConfig{Seed: 5})
	x.Compression.Codec = fedavg.CodecAdaptive
	_, coded := digests(t, x, RunConfig{Seed: 5})
	if coded.BytesUp != exact.BytesUp || coded.BytesDown >= exact.BytesDown {
		t.Errorf("%d bytes up and %d down; without the codec %d and %d", coded.BytesUp,
			coded.BytesDown, exact.BytesUp, exact.BytesDown)
	}
	sameModels(t, x, RunConfig{Seed: 5})
}

func TestFidelitiesAgreeOnRotatedKinds(t *testing.T) {
	tier.Costly.Require(t)
	t.Parallel()
	for name, change := range map[string]func(*testing.T, *Experiment){
		"nodes leave": func(_ *testing.T, x *Experiment) { x.Fleet.Dropout = .25 },
		"clip":        func(_ *testing.T, x *Experiment) { x.Privacy.Clip = .01 },
		"private": func(_ *testing.T, x *Experiment) {
			hidden := x.Architecture.Hidden
			*x = maskedShoppers(4, 3)
			x.Architecture.Hidden, x.Compression.Codec = hidden, fedavg.CodecAdaptive
			x.Privacy.Protect, x.Privacy.Epsilon = fedavg.ProtectExample, 3
			x.Privacy.Steps, x.Privacy.SampleRate = 2, .02
		},
	} {
		t.Run(name, func(t *testing.T) {
			x := rotating(t, 7, 3, 0)
			change(t, &x)
			sameModels(t, x, RunConfig{Seed: 5, Workers: 2})
			_, rotated := digests(t, x, RunConfig{Seed: 5})
			x.Compression.Codec = ""
			_, exact := digests(t, x, RunConfig{Seed: 5})
			// A private job keeps wide lanes, because an overflow would waste its budget.
			if x.Privacy.Protects() && rotated.BytesUp != exact.BytesUp ||
				!x.Privacy.Protects() && rotated.BytesUp > exact.BytesUp*3/4 {
				t.Errorf("%d bytes up, and %d without the codec", rotated.BytesUp, exact.BytesUp)
			}
		})
	}
}
