package simulate

import (
	"fmt"
	"math"
	"testing"

	"choir.example/fedavg"
	"choir.example/internal/testutil/tier"
	"choir.example/model"
	"choir.example/simulate/attack"
	"choir.example/simulate/dataset"
	"choir.example/simulate/partition"
)

func withCodec(x Experiment) Experiment {
	x.Compression = fedavg.Compression{Codec: fedavg.CodecAdaptive}
	return x
}

// coarse gives an experiment a model that is large enough for the codec to use its coarsest
// quantisation steps.
func coarse(x Experiment) Experiment {
	x.Architecture.Hidden = []int{256, 256}
	x.Own.Data = &dataset.Dataset{Train: rings(400, 1), Test: rings(500, 2)}
	x.Partition, x.Cohort = partition.Settings{Nodes: 8}, CohortSettings{}
	x.Rounds, x.Evaluation = 20, EvaluationSettings{Every: 20}
	x.Local.Batch = 25
	return x
}

// learnsAsWell runs an experiment without and with the codec, and returns the factor by which the
// codec reduces the bytes that nodes send.
func learnsAsWell(t *testing.T, x Experiment) (fewer float64) {
	t.Helper()
	cfg := RunConfig{Seed: 1, Workers: 1}
	exact, coded := resultOf(t, x, cfg), resultOf(t, withCodec(x), cfg)
	fewer = float64(exact.BytesUp) / float64(coded.BytesUp)
	what := fmt.Sprintf("accuracy %.3f and loss %.4f, without the codec %.3f and %.4f; %.1f times "+
		"fewer bytes", coded.Final.Accuracy, coded.Final.Loss, exact.Final.Accuracy,
		exact.Final.Loss, fewer)
	t.Log(what)
	if coded.Final.Loss > exact.Final.Loss+.02 || coded.Saturated > 0 ||
		coded.ModelDigest == exact.ModelDigest {
		t.Fail()
	}
	return fewer
}

func TestCodecWithEveryStrategy(t *testing.T) {
	tier.Costly.Require(t)
	for _, c := range strategySettings {
		t.Run(c.Name, func(t *testing.T) {
			x := coarse(c.experiment())
			// an adaptive server's step per parameter does not shrink as the model gets wider
			if c.ServerRate > 0 {
				x.Strategy.ServerRate /= 8
			}
			if c.Name == "fedsgd" { // a rate of 1 is unstable after 20 rounds, even without the codec
				x.Local.LearningRate = .5
			}
			if fewer := learnsAsWell(t, x); fewer < 3 {
				t.Fail()
			}
		})
	}
}

func TestCodecWithEveryRule(t *testing.T) {
	tier.Long.Require(t)
	for _, rule := range append(rulesAgainstFour, normBound) {
		t.Run(rule.Rule, func(t *testing.T) {
			x := coarse(small())
			x.Architecture.Hidden = []int{64, 64}
			rule.F = min(rule.F, 1)
			x.Robust, x.Fleet.Liars = rule, attack.Settings{Attack: "sign-flip", Nodes: 1}
			learnsAsWell(t, x)
		})
	}
}

func TestCodecWithClip(t *testing.T) {
	tier.Long.Require(t)
	x := coarse(small())
	x.Privacy.Clip = .2
	learnsAsWell(t, x)
}

// The default model for tabular data is small. The codec costs it no accuracy, with or without
// differential privacy.
func TestCodecOnShopTables(t *testing.T) {
	tier.Long.Require(t)
	for _, p := range []fedavg.Privacy{{}, {Protect: fedavg.ProtectExample, Epsilon: 3}} {
		x := Experiment{Name: "shop", Rounds: 10, Privacy: p, Partition: partition.Settings{Nodes: 3},
			Data: dataset.DataSettings{Name: "shop", Users: 100, Examples: 3000}}
		cfg := RunConfig{Seed: 1}
		exact, coded := resultOf(t, x, cfg), resultOf(t, withCodec(x), cfg)
		t.Logf("AUC %.4f in %d bytes, without the codec %.4f in %d", *coded.Final.AUC, coded.BytesUp,
			*exact.Final.AUC, exact.BytesUp)
		if math.Abs(*coded.Final.AUC-*exact.Final.AUC) > .002 || coded.BytesUp > exact.BytesUp/2 {
			t.Fail()
		}
		if p.Protects() && coded.Privacy.Epsilon != exact.Privacy.Epsilon {
			t.Errorf("%+v, without the codec %+v", coded.Privacy, exact.Privacy)
		}
	}
}

func TestCodecInBothFidelities(t *testing.T) {
	tier.Costly.Require(t)
	t.Parallel()
	table := dataset.DataSettings{Name: "shop", Users: 30, Examples: 600}
	for name, change := range map[string]func(*Experiment){
		"scaffold": func(x *Experiment) { x.Strategy.Name = "scaffold" },
		"fednova":  func(x *Experiment) { x.Strategy.Name = "fednova" },
		"clip":     func(x *Experiment) { x.Privacy.Clip = .1 },
		"fltrust":  func(x *Experiment) { x.Robust.Rule = "fltrust" },
		"a liar, and a rule that remembers": func(x *Experiment) {
			x.Robust = fedavg.RobustSettings{Rule: "centred-clipping", Radius: .1}
			x.Fleet.Liars = attack.Settings{Attack: "gaussian", Nodes: 1}
		},
		"private": func(x *Experiment) {
			*x = Experiment{Data: table,
				Privacy: fedavg.Privacy{Protect: fedavg.ProtectExample, Epsilon: 3}}
		},
		"trees": func(x *Experiment) {
			*x = Experiment{Data: table, Architecture: model.Architecture{Name: "trees"}}
		},
		"counts and a network": func(x *Experiment) { *x = smallShop(t, "both") },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			x := small()
			change(&x)
			x.Name, x.Rounds, x.Partition.Nodes, x.Cohort = "codec", 3, 3, CohortSettings{}
			sameModels(t, withCodec(x), RunConfig{Seed: 5})
		})
	}
}

func TestCodecResumesFromSnapshots(t *testing.T) {
	x := withCodec(small())
	x.Strategy.Name = "scaffold"
	snapshotGoesOn(t, x)
}

// An external trainer's delta is quantised in place, and SCAFFOLD's second vector is quantised
// alongside it.
func TestCodecWithTrainer(t *testing.T) {
	tier.Costly.Require(t)
	own, external := logisticPair(t)
	for _, strategy := range []string{"fedavg", "scaffold"} {
		own.Strategy.Name, external.Strategy.Name = strategy, strategy
		want := resultOf(t, own, RunConfig{}).Final.Loss
		got := resultOf(t, withCodec(external), RunConfig{Workers: 1})
		if math.Abs(got.Final.Loss-want) > 1e-3 {
			t.Errorf("%s: the loss is %v, want %v", strategy, got.Final.Loss, want)
		}
		system := resultOf(t, withCodec(external), RunConfig{Workers: 1, Fidelity: System})
		if system.ModelDigest != got.ModelDigest {
			t.Errorf("%s: the fidelities make different models", strategy)
		}
	}
}
