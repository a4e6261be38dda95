package simulate

import (
	"fmt"

	"choir.example/fedavg"
	"choir.example/model"
	"choir.example/simulate/dataset"
	"choir.example/simulate/partition"
)

// shopBuiltins returns the experiments that correspond to the risk, delivery and recommend demos.
func shopBuiltins() []Builtin {
	return append([]Builtin{{
		Experiment: Experiment{
			Name:         "risk-by-state",
			Source:       "Li, Mickel and Taylor 2018, built in: loans to small firms, a node for each of fifty states; settings chosen on a part of the training rows",
			Data:         dataset.DataSettings{Name: "loans"},
			Partition:    partition.Settings{Kind: "natural"},
			Architecture: model.Architecture{Name: "mlp", Hidden: []int{32}},
			Strategy:     fedavg.StrategySettings{Name: "scaffold"},
			Local:        fedavg.LocalSettings{Epochs: 1, Batch: 16, LearningRate: .1},
			Rounds:       60, Evaluation: EvaluationSettings{Every: 10}, Seeds: []uint64{0, 1, 2},
		},
		Expected: []Expected{expectClaim("AUC 0.802 for the pooled model (bench/pooled.py)")},
	}, {
		Experiment: Experiment{
			Name:         "delivery-by-zone",
			Source:       "NYC Taxi & Limousine Commission, built in: minutes of taxi trips, a node for each of 33 zones; settings chosen on a part of the training rows",
			Data:         dataset.DataSettings{Name: "trips"},
			Partition:    partition.Settings{Kind: "natural"},
			Architecture: model.Architecture{Name: "mlp", Hidden: []int{64}},
			Strategy:     fedavg.StrategySettings{Name: "scaffold"},
			Local:        fedavg.LocalSettings{Epochs: 1, Batch: 32, LearningRate: .1},
			Head:         model.Head{Quantiles: []float64{.1, .9}},
			Rounds:       100, Evaluation: EvaluationSettings{Every: 20}, Seeds: []uint64{0, 1, 2},
		},
		Expected: []Expected{expectClaim("RMSE 3.84 minutes for the pooled model (bench/pooled.py)")},
	}}, recommendBuiltins()...)
}

// recommendBuiltins returns experiments that predict what the customers of a web shop buy next.
func recommendBuiltins() []Builtin {
	const source = "Chen, Sain and Guo 2012, built in: purchases in a web shop, %s; settings chosen on the validation part"
	item := Experiment{
		Name: "next-item", Source: fmt.Sprintf(source, "customers dealt to nine nodes"),
		Data:         dataset.DataSettings{Name: "purchases"},
		Partition:    partition.Settings{Kind: "natural", Nodes: 9},
		Architecture: model.Architecture{Name: "next-item"},
		Head:         model.Head{Recommend: model.RecommendCounts}, Rounds: 1, Seeds: []uint64{0, 1, 2},
	}
	both, visit, customers := item, item, item

	both.Name, both.Recommend = "next-item-both", model.RecommendBoth
	both.Local = fedavg.LocalSettings{Batch: 256, Negatives: 256}
	both.Rounds, both.Evaluation.Every = 12, 4

	visit.Name, visit.Data.Next, visit.Data.Length, visit.Recency = "next-visit", "visit", 100, .5

	customers.Name = "next-item-by-customer"
	customers.Source = fmt.Sprintf(source, "a node for each of 4,076 customers")
	customers.Recommend, customers.Partition.Nodes, customers.Cohort.Nodes = model.RecommendNeural, 0,
		100
	customers.Local = fedavg.LocalSettings{Batch: 2048, Negatives: 256, LearningRate: 1}
	customers.Strategy = fedavg.StrategySettings{Name: "fedadam", ServerRate: .02, Tau: 1e-5}
	customers.Rounds, customers.Evaluation.Every = 400, 50

	pooled := []Expected{expectClaim("HR@10 0.2858 for a pooled count model, 0.2806 for a pooled " +
		"network, 0.0358 for the popularity baseline")}
	return []Builtin{{Experiment: item, Expected: pooled}, {Experiment: both, Expected: pooled},
		{Experiment: customers, Expected: pooled}, {Experiment: visit,
			Expected: []Expected{expectClaim("HR@10 0.0418 for a pooled count model, 0.0154 for the " +
				"popularity baseline")}}}
}
