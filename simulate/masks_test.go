package simulate

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"choir.example/fedavg"
	"choir.example/internal/testutil/slow"
	"choir.example/model"
	"choir.example/simulate/partition"
)

func maskedShoppers(nodes, rounds int) Experiment {
	x := Experiment{Name: "masked", Rounds: rounds, Partition: partition.Settings{Nodes: nodes},
		Architecture: model.Architecture{Name: "mlp", Hidden: []int{8}},
		Privacy:      fedavg.Privacy{Updates: fedavg.UpdatesMasked}}
	x.Data.Name = "shoppers"
	return x
}

func finalAUC(t *testing.T, x Experiment) float64 {
	_, r := digests(t, x, RunConfig{Seed: 1})
	return *r.Final.AUC
}

// The largest of the unequal nodes has hundreds of times the rows of the smallest.
func TestMaskedModelsAreAsGoodAsPlainOnes(t *testing.T) {
	slow.Proof(t)
	unequal := partition.Settings{Kind: "quantity-power-law", Nodes: 20, Exponent: 2}
	for name, change := range map[string]func(*Experiment){
		"defaults":        func(*Experiment) {},
		"8 bits":          func(x *Experiment) { x.Compression.Bits = 8 },
		"unequal":         func(x *Experiment) { x.Partition = unequal },
		"unequal, 8 bits": func(x *Experiment) { x.Partition, x.Compression.Bits = unequal, 8 },
		"scaffold":        func(x *Experiment) { x.Strategy.Name = "scaffold" },
		"two groups":      func(x *Experiment) { x.Partition.Nodes = 70 },
		"trees": func(x *Experiment) {
			x.Architecture, x.Rounds = model.Architecture{Name: "trees", Depth: 4}, 30
		},
	} {
		x := maskedShoppers(9, 10)
		change(&x)
		masked := finalAUC(t, x)
		x.Privacy = fedavg.Privacy{}
		plain := finalAUC(t, x)
		t.Logf("%s: AUC %.4f masked, %.4f plain", name, masked, plain)
		if masked < plain-.002 || masked < .8 {
			t.Errorf("%s: masks cost too much", name)
		}
	}
}

// Three nodes have a threshold of three, so one without validation examples silences the others.
func TestMaskedExperimentsWithholdEvaluations(t *testing.T) {
	some := model.Evaluation{Examples: 5}
	for _, c := range []struct{ nodes, silent, want int }{{3, 0, 3}, {3, 1, 0}, {5, 1, 4}, {5, 2, 0}} {
		trial := &trial{x: new(maskedShoppers(c.nodes, 1))}
		nodes, each := make([]participant, c.nodes), make([]model.Evaluation, c.nodes)
		for i := range nodes {
			nodes[i].name = string(rune('a' + i))
			if i >= c.silent {
				each[i] = some
			}
		}
		err := errors.Join(trial.setUpCarrier(), trial.carrier.withhold(nodes, each))
		left := slices.DeleteFunc(each, func(e model.Evaluation) bool { return e.Examples == 0 })
		if err != nil || len(left) != c.want {
			t.Errorf("%+v: %d evaluations count: %v", c, len(left), err)
		}
	}
}

func TestMaskedExperimentsNeedGroups(t *testing.T) {
	slow.Test(t)
	few, sampled := maskedShoppers(2, 1), maskedShoppers(5, 1)
	sampled.Architecture, sampled.Cohort.Nodes = model.Architecture{Name: "trees"}, 4
	for want, x := range map[string]Experiment{"needs 3 updates": few, "waits for all nodes": sampled} {
		if _, err := Run(t.Context(), x, RunConfig{}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
}
