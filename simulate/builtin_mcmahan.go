package simulate

import (
	"fmt"

	"choir.example/fedavg"
	"choir.example/model"
	"choir.example/simulate/dataset"
	"choir.example/simulate/partition"
)

// quickBuiltins returns experiments on built-in data that run in seconds on any machine.
func quickBuiltins() []Builtin {
	return []Builtin{{
		Experiment: Experiment{
			Name:         "quick",
			Source:       "Sakar et al. 2019, built in: web-shop sessions, sorted by label and dealt in shards, two a node",
			Partition:    partition.Settings{Kind: "shards", Nodes: 20},
			Architecture: model.Architecture{Name: "mlp", Hidden: []int{32}},
			Local:        fedavg.LocalSettings{Epochs: 2},
			Cohort:       CohortSettings{Nodes: 10},
			Rounds:       20,
			Evaluation:   EvaluationSettings{RoundsTo: []float64{.86, .88}},
		},
		Expected:    []Expected{expectFinal(.8888, 0, "pooled model, choir demo")},
		FollowsData: true,
	}}
}

// mcmahanSource cites the paper and the settings that the MNIST and Fashion-MNIST experiments
// reproduce.
const mcmahanSource = "McMahan et al. 2017, Table 1: 2NN on 100 clients"

// mcmahanBuiltins returns the MNIST experiments of McMahan et al. 2017, Table 1, with batch size 10
// and the paper's "2NN" model (a network with two hidden layers). It also returns the same
// experiments on Fashion-MNIST, where reference results exist for them.
func mcmahanBuiltins() (all []Builtin) {
	for _, kind := range []string{"iid", "shards"} {
		all = append(all, fashionBuiltins(kind)...)
		all = append(all, mnistBuiltins(kind)...)
	}
	return all
}

// mcmahan returns the experiment for one cell of Table 1 in McMahan et al. 2017.
func mcmahan(
	name, data, kind string, epochs, batch int, rate, share float64, rounds int, levels ...float64,
) Experiment {
	return Experiment{
		Name: name, Source: fmt.Sprintf("%s, %s, E = %d, B = %s, C = %v", mcmahanSource, kind, epochs,
			batchName(batch), share),
		Data: dataset.DataSettings{Name: data}, Partition: partition.Settings{Kind: kind, Nodes: 100},
		Architecture: model.Architecture{Name: "mlp"},
		Local:        fedavg.LocalSettings{Epochs: epochs, Batch: batch, LearningRate: rate},
		Cohort:       CohortSettings{Share: share}, Rounds: rounds,
		Evaluation: EvaluationSettings{RoundsTo: levels},
	}
}

// fullBatch is the batch size that covers all 600 examples of a client. The paper writes it as B =
// ∞.
const fullBatch = 600

func batchName(batch int) string {
	if batch == fullBatch {
		return "∞"
	}
	return fmt.Sprint(batch)
}

// mnistBuiltins returns the MNIST experiments. Their reference result is the published number of
// rounds to reach 97 % accuracy. The learning rates are our own choice, because McMahan et al. tune
// them for each experiment but do not list the values that they tried.
func mnistBuiltins(kind string) (all []Builtin) {
	published := map[string][4]int{"iid": {87, 77, 75, 70}, "shards": {664, 619, 443, 380}}[kind]
	rate := map[string]float64{"iid": .1, "shards": .05}[kind]
	for i, share := range []float64{.1, .2, .5, 1} {
		name := "mnist-2nn-" + kind
		if i > 0 {
			name += fmt.Sprintf("-c%.0f", 100*share)
		}
		x := mcmahan(name, "mnist", kind, 1, 10, rate, share, 150, .90, .95, .97)
		if kind == "shards" {
			x.Rounds = 1000
		}
		x.Target.Accuracy = .97
		all = append(all, Builtin{Experiment: x,
			Expected: []Expected{expectReachedIn(.97, published[i], "McMahan 2017")}})
	}
	return all
}

// fashionBuiltins returns the Fashion-MNIST experiments. Each has two kinds of reference results,
// from a NumPy implementation:
//
//   - `reached`: the rounds needed to reach 75, 80 and 85 % accuracy; 0 means never
//   - `after`: the accuracy in percent after rounds 10, 50, 100 and 200; 0 means not run
func fashionBuiltins(kind string) (all []Builtin) {
	type row struct {
		suffix        string
		epochs, batch int
		rate          float64
		reached       [3]int
		after         [4]float64
	}
	rows := map[string][]row{
		"iid": {
			{"", 1, 10, .05, [3]int{4, 8, 44}, [4]float64{81.2, 85.2, 86.7, 88.1}},
			{"-e5", 5, 10, .05, [3]int{1, 2, 11}, [4]float64{84.5, 87.5, 88.3, 0}},
			{"-whole", 1, fullBatch, .5, [3]int{74, 133, 0}, [4]float64{50.3, 68.1, 78.1, 81.0}},
		},
		"shards": {
			{"", 1, 10, .05, [3]int{34, 56, 0}, [4]float64{62.8, 78.3, 81.0, 79.4}},
			{"-e5", 5, 10, .05, [3]int{15, 36, 0}, [4]float64{59.7, 81.4, 84.1, 0}},
			{"-whole", 1, fullBatch, .1, [3]int{92, 0, 0}, [4]float64{52.2, 69.6, 74.3, 76.5}},
		},
	}[kind]
	levels := []float64{.75, .80, .85}
	for _, r := range rows {
		b := Builtin{Experiment: mcmahan("fmnist-2nn-"+kind+r.suffix, "fashion-mnist", kind, r.epochs,
			r.batch, r.rate, .1, 200, levels...)}
		for i, round := range r.reached {
			if round > 0 {
				b.Expected = append(b.Expected, expectReachedIn(levels[i], round, "numpy, seed 0"))
			}
		}
		for i, accuracy := range r.after {
			round := []int{10, 50, 100, 200}[i]
			if accuracy > 0 {
				b.Expected = append(b.Expected, expectAfterRound(round, accuracy/100, "numpy, seed 0"))
			} else {
				b.Rounds = 100
			}
		}
		all = append(all, b)
	}
	return all
}
