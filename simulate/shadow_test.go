package simulate

import (
	"slices"
	"testing"

	"choir.example/fedavg"
	"choir.example/internal/testutil/tier"
	"choir.example/model"
)

// shadowed is an experiment with the adaptive codec, whose nodes miss rounds.
func shadowed() Experiment {
	x := small()
	x.Compression, x.Rounds = fedavg.Compression{Codec: fedavg.CodecAdaptive}, 5
	x.Architecture = model.Architecture{Name: "mlp", Hidden: []int{150, 150}}
	x.Local.Epochs, x.Partition.Nodes, x.Cohort = 1, 4, CohortSettings{Nodes: 2}
	return x
}

func TestShadowInBothFidelities(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	var runs [2][]Point
	for i, f := range []Fidelity{Math, System} {
		resultOf(t, shadowed(), RunConfig{Seed: 1, Fidelity: f,
			Progress: func(p Point) { runs[i] = append(runs[i], p) }})
	}
	if !slices.EqualFunc(runs[0], runs[1], func(a, b Point) bool {
		return a.Digest == b.Digest && a.Received == b.Received
	}) {
		t.Errorf("math %+v\nsystem %+v", runs[0], runs[1])
	}
	if first, last := runs[0][0].Received, runs[0][4].Received; last > first/4 || last < first/30 {
		t.Errorf("%d bytes down in the first round, %d in the last", first, last)
	}
}

func TestShadowResumes(t *testing.T) {
	t.Parallel()
	snapshotGoesOn(t, shadowed())
}

// The expected sizes were calculated by hand for a model of 400 bytes. Round 3 produced no model,
// and round 5 produced a model but no difference.
func TestDownloadOfANodeThatMissedRounds(t *testing.T) {
	network, err := model.MLP(1, 33).Compile()
	if err != nil {
		t.Fatal(err)
	}
	c := cohortSampler{trial: &trial{algorithm: &fedavg.Algorithm{Network: network, Adaptive: true}},
		payload: payloadSize{down: 400}}
	sizes := diffSizes{1: 150, 2: 140, 4: 130, 5: 0, 6: 20}
	for _, want := range []struct{ before, round, bytes int }{
		{0, 2, 400}, {1, 2, 150}, {1, 4, 290}, {3, 4, 0}, {2, 5, 270}, {1, 5, 400},
		{5, 7, 400}, {6, 7, 20},
	} {
		if got := c.downloadBytes(want.before, want.round, sizes.at); got != int64(want.bytes) {
			t.Errorf("%d bytes, want %+v", got, want)
		}
	}
}

// Both fidelities train a model with a personal tensor from the same shadow models.
func TestTrainerWithAShadow(t *testing.T) {
	tier.Programs.Require(t)
	_, x := logisticPair(t)
	x.Compression, x.Architecture.Personal = shadowed().Compression, []string{"bias"}
	math, system := resultOf(t, x, RunConfig{}), resultOf(t, x, RunConfig{Fidelity: System})
	if math.ModelDigest != system.ModelDigest || math.BytesDown != system.BytesDown {
		t.Errorf("math %+v\nsystem %+v", math, system)
	}
}
