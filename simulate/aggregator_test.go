package simulate

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"choir.example/fedavg"
	"choir.example/internal/job/mechanism"
	"choir.example/internal/testutil/tier"
	"choir.example/model"
	"choir.example/simulate/partition"
)

func maskedShoppers(nodes, rounds int) Experiment {
	x := Experiment{Name: "masked", Rounds: rounds, Partition: partition.Settings{Nodes: nodes},
		Architecture: model.Architecture{Name: "mlp", Hidden: []int{8}},
		Privacy:      fedavg.Privacy{Updates: mechanism.Masked}}
	x.Data.Name = "shoppers"
	return x
}

func finalAUC(t *testing.T, x Experiment) float64 {
	_, r := digests(t, x, RunConfig{Seed: 1})
	return *r.Final.AUC
}

// In the unbalanced partition, the largest node has hundreds of times as many rows as the smallest.
func TestMaskedModelsAreAsGoodAsPlainOnes(t *testing.T) {
	tier.Costly.Require(t)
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

// A node that is absent or has no validation examples suppresses the evaluation of its own fixed
// set, but of no other set.
func TestMaskedExperimentsWithholdEvaluations(t *testing.T) {
	some := model.Evaluation{Examples: 5}
	for _, c := range []struct{ nodes, silent, absent, want int }{
		{3, 0, 0, 3}, {3, 1, 0, 0}, {5, 1, 0, 0}, {7, 1, 0, 3}, {12, 3, 0, 9}, {12, 0, 1, 9}, {4, 0, 1, 0},
	} {
		trial := &trial{exp: new(maskedShoppers(c.nodes, 1))}
		nodes, each := make([]participant, c.nodes), make([]model.Evaluation, c.nodes)
		validates := map[string]bool{}
		for i := range nodes {
			nodes[i].name = string(rune('a' + i))
			validates[nodes[i].name] = i >= c.silent
			if i >= c.silent {
				each[i] = some
			}
		}
		err := trial.setUpAggregator()
		sets, unfixed := trial.aggregator.formSets(validates)
		nodes, each, err = nodes[c.absent:], each[c.absent:], errors.Join(err, unfixed)
		_, blind := withholdPartialSets(sets, nodes, each)
		left := slices.DeleteFunc(each, func(e model.Evaluation) bool { return e.Examples == 0 })
		if err != nil || len(left) != c.want || blind != (c.want == 0) {
			t.Errorf("%+v: %d evaluations count: %v", c, len(left), err)
		}
	}
}

func TestMaskedExperimentsNeedGroups(t *testing.T) {
	few, sampled := maskedShoppers(2, 1), maskedShoppers(5, 1)
	sampled.Architecture, sampled.Cohort.Nodes = model.Architecture{Name: "trees"}, 4
	for want, x := range map[string]Experiment{"requires " +
		"3 updates": few, "requires all nodes": sampled} {
		if _, err := Run(t.Context(), x, RunConfig{}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
}
