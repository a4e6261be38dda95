package simulate

import (
	"fmt"

	"choir.example/fedavg"
	"choir.example/model"
	"choir.example/simulate/dataset"
	"choir.example/simulate/partition"
)

// fedproxSource cites the paper and the settings that the FedProx experiments with stragglers
// reproduce.
const fedproxSource = "Li et al. 2020, FedProx, §5.1: 30 devices, 10 a round, E = 20, B = 10, rate .01; FedAvg drops stragglers, FedProx with μ = 1 keeps what they did"

// fedproxReference holds reference accuracies for the FedProx experiments, in percent. They were
// measured with a NumPy implementation, on the kind of synthetic data that the experiments use.
// Each accuracy is the mean over rounds 60, 70, 80, 90 and 100 and over seeds 0 to 2. The three
// accuracies per strategy are for straggler fractions of 0, 0.5 and 0.9. An accuracy of 0 means
// "not measured".
var fedproxReference = []struct {
	short, row string
	data       dataset.DataSettings
	fedavg     [3]float64
	fedprox    [3]float64
}{
	{"iid", "IID", dataset.DataSettings{IID: true}, [3]float64{88.3, 86.9, 80.7},
		[3]float64{0, 64.9, 64.4}},
	{"0-0", "(0, 0)", dataset.DataSettings{}, [3]float64{65.8, 66.2, 56.6}, [3]float64{0, 74.8, 74.8}},
	{"1-1", "(1, 1)", dataset.DataSettings{Alpha: 1, Beta: 1}, [3]float64{80.8, 82.6, 62.8},
		[3]float64{0, 86.6, 86.0}},
}

// fedproxBuiltins returns experiments that compare FedAvg and FedProx with stragglers. Devices and
// stragglers are selected as in the code of the FedProx paper. If the `data.path` setting is empty,
// choir generates the data from the run's seed. It uses the paper's method, but its random numbers
// differ from NumPy's.
func fedproxBuiltins() (all []Builtin) {
	for _, row := range fedproxReference {
		for i, share := range []float64{0, .5, .9} {
			for _, s := range []fedavg.StrategySettings{{Name: "fedavg"}, {Name: "fedprox", Mu: 1}} {
				data := row.data
				data.Name = "fedprox-synthetic"
				percent, found := int(100*share), row.fedavg[i]
				if s.Name == "fedprox" {
					found = row.fedprox[i]
				}
				b := Builtin{
					Experiment: Experiment{
						Name:   fmt.Sprintf("fedprox-synthetic-%s-%d-%s", row.short, percent, s.Name),
						Source: fedproxSource, Data: data,
						Partition:    partition.Settings{Kind: "natural", Nodes: 30},
						Architecture: model.Architecture{Name: "logistic"}, Strategy: s,
						Fleet:  FleetSettings{Stragglers: share, Partial: share > 0 && s.Name == "fedprox"},
						Local:  fedavg.LocalSettings{Epochs: 20, Batch: 10, LearningRate: .01},
						Cohort: CohortSettings{Nodes: 10, Draw: selectByNumPy}, Rounds: 100,
						Seeds: []uint64{0, 1, 2},
					},
					Table: "FedProx " + row.row, Row: fmt.Sprintf("%d %% stragglers", percent), Column: s.Name,
				}
				if found > 0 {
					b.Expected = []Expected{expectMean(found/100, []int{60, 70, 80, 90, 100},
						"numpy, separately generated data, seeds 0 to 2")}
				} else {
					b.Expected = []Expected{expectClaim("this run has no stragglers; compare it with the " +
						"runs that do")}
				}
				all = append(all, b)
			}
		}
	}
	return all
}
