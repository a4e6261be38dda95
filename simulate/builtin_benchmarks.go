package simulate

import (
	"cmp"
	"fmt"

	"choir.example/fedavg"
	"choir.example/model"
	"choir.example/simulate/dataset"
	"choir.example/simulate/partition"
)

// regionBuiltins returns an experiment that partitions web shop sessions by region, with one node
// per region.
func regionBuiltins() []Builtin {
	return []Builtin{{
		Experiment: Experiment{
			Name:         "shoppers-by-region",
			Source:       "Sakar et al. 2019, built in: web-shop sessions, a node for each of nine regions; the settings of choir demo",
			Data:         dataset.DataSettings{Name: "shoppers"},
			Partition:    partition.Settings{Kind: "column", Column: "region"},
			Architecture: model.Architecture{Name: "mlp", Hidden: []int{32}},
			Local:        fedavg.LocalSettings{Epochs: 2, Batch: 32, LearningRate: .1},
			Rounds:       20, Evaluation: EvaluationSettings{RoundsTo: []float64{.86, .88}},
		},
		Expected: []Expected{expectFinal(.8888, 0, "pooled model, choir demo"),
			expectFinal(.8883, 0, "mean of the regions' local models, choir demo")},
	}}
}

// bankingBuiltins returns an experiment that classifies the intent of questions from a bank's
// customers. Each node sees some intents often and others never.
func bankingBuiltins() []Builtin {
	return []Builtin{{
		Experiment: Experiment{
			Name:   "banking77-questions",
			Source: "Casanueva et al. 2020: questions to a bank and their 77 intents; settings chosen on a part of the training questions",
			Data: dataset.DataSettings{Name: "banking77", Buckets: 1 << 14, Words: 3, Characters: 4,
				Length: 256},
			Partition:    partition.Settings{Kind: "dirichlet", Nodes: 20, Alpha: .5},
			Architecture: model.Architecture{Name: "text"},
			Local:        fedavg.LocalSettings{Epochs: 5, LogitAdjustment: true},
			Strategy:     fedavg.StrategySettings{Name: "fedavg", ServerRate: 2},
			Rounds:       20, Evaluation: EvaluationSettings{Every: 5}, Seeds: []uint64{0, 1, 2},
		},
		Expected: []Expected{expectFinal(.88, 0, "lower bound"),
			expectClaim("at least 95 % accuracy on the 80 % most confident predictions"),
			expectFinal(.912, 0, "pooled model, choir train")},
	}}
}

// reddiBuiltins returns experiments that compare server optimisers under label skew (Reddi et al.
// 2021). The paper uses other tasks, so its accuracies are not comparable. Only two results should
// match the paper: the ranking of the optimisers, and the effect of the client and server learning
// rates on that ranking.
func reddiBuiltins() (all []Builtin) {
	servers := []fedavg.StrategySettings{
		{Name: "fedavg", ServerRate: 1}, {Name: "fedavgm", Momentum: .9},
		{Name: "fedadagrad", ServerRate: .03, Tau: .001},
		{Name: "fedadam", ServerRate: .01, Tau: .001}, {Name: "fedyogi", ServerRate: .01, Tau: .001},
	}
	for _, task := range []struct {
		name, row    string
		data         string
		architecture model.Architecture
		alpha, rate  float64
		// `momentum` is the server learning rate of FedAvgM (FedAvg with server momentum). It is
		// not a momentum coefficient. FedAvgM needs its own rate, because its steps are up to ten
		// times as large as FedAvg's.
		momentum float64
	}{
		{"fmnist", "Fashion-MNIST, Dirichlet 0.1", "fashion-mnist", model.Architecture{Name: "mlp"}, .1,
			.03, .1},
		{"banking77", "Banking77, Dirichlet 0.1", "banking77", model.Architecture{Name: "text"}, .1,
			1, 1},
	} {
		for _, s := range servers {
			s.ServerRate = cmp.Or(s.ServerRate, task.momentum)
			all = append(all, Builtin{
				Experiment: Experiment{
					Name:         "reddi-" + task.name + "-" + s.Name,
					Source:       "Reddi et al. 2021, Adaptive Federated Optimization: client SGD for one epoch, server optimisers, the mean of the last 100 rounds; sweep local.learning_rate against strategy.server_rate for its heat maps",
					Data:         dataset.DataSettings{Name: task.data},
					Partition:    partition.Settings{Kind: "dirichlet", Nodes: 100, Alpha: task.alpha, Least: 1},
					Architecture: task.architecture, Strategy: s,
					Local:  fedavg.LocalSettings{Epochs: 1, Batch: 20, LearningRate: task.rate},
					Cohort: CohortSettings{Nodes: 10}, Rounds: 200,
					Evaluation: EvaluationSettings{Every: 5, Average: 100}, Seeds: []uint64{0, 1, 2},
				},
				Expected: []Expected{expectClaim("adaptive server optimisers outperform FedAvg, especially " +
					"with sparse gradients, and are easier to tune (Reddi 2021, Table 1 and Figure 2)")},
				Table: "Server optimisers", Row: task.row, Column: s.Name,
			})
		}
	}
	return all
}

// quantisationBuiltins returns variants of one experiment that quantise updates to different bit
// widths.
func quantisationBuiltins() (all []Builtin) {
	for _, c := range []struct {
		bits     int
		size     float64
		rounding string
	}{{24, 4, "nearest"}, {16, 1, "nearest"}, {8, .125, "nearest"}, {8, .125, "stochastic"}} {
		name := fmt.Sprintf("%d-bits-%s", c.bits, c.rounding)
		all = append(all, Builtin{
			Experiment: Experiment{
				Name:         "bytes-fmnist-" + name,
				Source:       "fmnist-2nn-iid with updates of fewer bits (rounding at random: Alistarh et al. 2017, QSGD, §3)",
				Data:         dataset.DataSettings{Name: "fashion-mnist"},
				Partition:    partition.Settings{Kind: "iid", Nodes: 100},
				Architecture: model.Architecture{Name: "mlp"},
				Local:        fedavg.LocalSettings{Epochs: 1, Batch: 10, LearningRate: .05},
				Cohort:       CohortSettings{Share: .1},
				Compression:  fedavg.Compression{Range: c.size, Bits: c.bits, Rounding: c.rounding},
				Rounds:       100,
				Seeds:        []uint64{0, 1, 2},
			},
			Expected: []Expected{expectAfterRound(100, .867, "numpy, seed 0, float32 updates")},
			Table:    "Bytes against accuracy", Row: "Fashion-MNIST", Column: name,
		})
	}
	return all
}
