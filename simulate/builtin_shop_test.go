package simulate

import (
	"slices"
	"strings"
	"testing"

	"choir.example/internal/data/datasets"
	"choir.example/internal/data/samples"
	"choir.example/internal/testutil/testseed"
	"choir.example/internal/testutil/tier"
	"choir.example/model"
	"choir.example/simulate/dataset"
	"choir.example/simulate/partition"
)

// The built-in shop experiments reach their expected metrics on the test splits, averaged over
// three seeds.
func TestShopMetrics(t *testing.T) {
	tier.Quality.Require(t)
	bounds := map[string]map[string][2]float64{
		"next-item":             {"hr@10": {.285, 1}, "ndcg@10": {.203, 1}},
		"next-item-both":        {"hr@10": {.285, 1}, "ndcg@10": {.203, 1}},
		"next-visit":            {"hr@10": {.045, 1}, "ndcg@10": {.022, 1}},
		"next-item-by-customer": {"hr@10": {.27, 1}},
		"risk-by-state":         {"auc": {.785, 1}, "average_precision": {.46, 1}},
		"delivery-by-zone": {"rmse": {0, 4}, "rmse_mean_over_owners": {0, 4.4},
			"in_window": {.77, .83}},
	}
	for _, b := range shopBuiltins() {
		t.Run(b.Name, func(t *testing.T) {
			mean := map[string]float64{}
			for _, seed := range b.Seeds {
				r, err := Run(t.Context(), b.Experiment, RunConfig{Seed: seed})
				if err != nil {
					t.Fatal(err)
				}
				for key, value := range r.Figures {
					mean[key] += value / float64(len(b.Seeds))
				}
			}
			t.Log(mean)
			for key, want := range bounds[b.Name] {
				if got, ok := mean[key]; !ok || got < want[0] || got > want[1] {
					t.Errorf("%s is %.4f, want %v to %v", key, got, want[0], want[1])
				}
			}
		})
	}
}

// smallShop returns an experiment in which each customer buys consecutive items from a cycle of 30
// items.
func smallShop(t *testing.T, recommend string) Experiment {
	h := &datasets.Histories{MaxItem: 30}
	for c := range int32(60) {
		item := func(k int32) int32 { return 1 + (c+k)%30 }
		h.Train = append(h.Train, []int32{item(0), item(1), item(2), item(3)})
		h.Validation = append(h.Validation, item(4))
	}
	d := &dataset.Dataset{Train: h.Windows(3), Tables: []int{31},
		Schema: (&samples.Purchases{Items: make([]string, 30)}).Schema(3)}
	d.Test, d.TestHas = h.Queries(3, false)
	return Experiment{Name: t.Name(), Own: Own{Data: d}, Head: model.Head{Recommend: recommend},
		Partition: partition.Settings{Nodes: 3}, Rounds: 1}
}

// One round gives the same counts as pooling all rows, however the rows are partitioned.
func TestCountsNeedOneRound(t *testing.T) {
	var digests []string
	for _, nodes := range []int{1, 7} {
		x := smallShop(t, model.RecommendCounts)
		x.Partition.Nodes = nodes
		r, err := Run(t.Context(), x, RunConfig{})
		if err != nil || r.Figures["ndcg@10"] != 1 {
			t.Fatalf("%d nodes: %+v, %v", nodes, r, err)
		}
		digests = append(digests, r.ModelDigest)
	}
	if digests[0] != digests[1] {
		t.Errorf("digests %q", digests)
	}
}

// For regression and recommendation, real coordinators and nodes produce the same models as math
// fidelity.
func TestShopInBothFidelities(t *testing.T) {
	tier.Long.Require(t)
	items := smallShop(t, model.RecommendBoth)
	items.Rounds, items.Strategy.Name = 3, "scaffold"
	items.Local.Negatives, items.Compression.Sparse = 5, true
	all := shopBuiltins()
	window := all[slices.IndexFunc(all, func(b Builtin) bool { return b.Quantiles != nil })].Experiment
	window.Rounds, window.Partition.Nodes = 1, 2
	number := window
	number.Quantiles = nil
	loader := &dataset.Loader{}
	for _, x := range []Experiment{items, window, number} {
		var digests []string
		for _, f := range []Fidelity{Math, System} {
			r, err := Run(testseed.Context(t), x, RunConfig{Fidelity: f, Loader: loader})
			if err != nil {
				t.Fatal(err)
			}
			if share := r.Figures["in_window"]; (share > .6 && share < .95) != (x.Quantiles != nil) {
				t.Errorf("quantiles %v: %v in the window", x.Quantiles, share)
			}
			digests = append(digests, r.ModelDigest)
		}
		if digests[0] != digests[1] {
			t.Errorf("%s: digests %q", x.Name, digests)
		}
	}
}

func TestWhatCountsRefuse(t *testing.T) {
	for want, change := range map[string]func(*Experiment){
		"robust rule median needs": func(x *Experiment) { x.Robust.Rule = "median" },
		"privacy.clip needs":       func(x *Experiment) { x.Privacy.Clip = 1 },
		"strategy fedadam needs":   func(x *Experiment) { x.Strategy.Name = "fedadam" },
		"local.negatives needs":    func(x *Experiment) { x.Local.Negatives = 5 },
		"require a numeric label":  func(x *Experiment) { x.Quantiles = []float64{.1, .9} },
		"label of kind id":         func(x *Experiment) { x.Own.Data = small().Own.Data },
	} {
		x := smallShop(t, model.RecommendCounts)
		change(&x)
		if err := Check(x, RunConfig{}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
}
