package simulate

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"

	"choir.example/fedavg"
	"choir.example/internal/testutil/tier"
	"choir.example/model"
	"choir.example/simulate/dataset"
	"choir.example/simulate/partition"
)

// bySize returns a small experiment that draws four of eight unequal nodes by size.
func bySize() Experiment {
	x := small()
	x.Partition = partition.Settings{Kind: "quantity-power-law", Nodes: 8}
	x.Cohort = CohortSettings{Nodes: 4, Draw: "size"}
	x.Rounds = 3
	return x
}

func trialOf(t *testing.T, x Experiment, seed uint64) *trial {
	t.Helper()
	trial, err := newTrial(x, RunConfig{Seed: seed})
	if err != nil {
		t.Fatal(err)
	}
	return trial
}

// A node with the share p of the examples is drawn first with probability p. It is drawn second
// with probability Σ q·p/(1−q) over the other nodes' shares q.
func TestNodesAreDrawnInProportionToTheirSize(t *testing.T) {
	const rounds = 5000
	for _, cohort := range []int{1, 2} {
		x := bySize()
		x.Cohort.Nodes = cohort
		trial := trialOf(t, x, 1)
		drawn := make([]float64, len(trial.parts))
		for round := range rounds {
			for _, p := range trial.participation(round + 1).counted() {
				drawn[p.node]++
			}
		}
		share := func(node int) float64 { return float64(len(trial.parts[node])) / 800 }
		for node := range drawn {
			want := share(node)
			for other := range drawn {
				if cohort == 2 && other != node {
					want += share(other) * share(node) / (1 - share(other))
				}
			}
			if got := drawn[node] / rounds; math.Abs(got-want) > 4*math.Sqrt(want*(1-want)/rounds) {
				t.Errorf("cohort of %d: node %d is in %.3f of the rounds, want %.3f", cohort, node,
					got, want)
			}
		}
	}
}

func TestDrawBySizeDependsOnlyOnTheSeed(t *testing.T) {
	cohorts := func(seed uint64) (all []participant) {
		trial := trialOf(t, bySize(), seed)
		for round := range 10 {
			all = append(all, trial.participation(round+1).counted()...)
		}
		return all
	}
	if !slices.Equal(cohorts(1), cohorts(1)) || slices.Equal(cohorts(1), cohorts(2)) {
		t.Errorf("seed 1: %v; seed 2: %v", cohorts(1), cohorts(2))
	}
	snapshotGoesOn(t, bySize())
}

func TestSizeDoesNotCountTwice(t *testing.T) {
	digest := func(s fedavg.StrategySettings, own fedavg.Strategy) (string, []string) {
		x := bySize()
		x.Strategy = s
		x.Own.Strategy = own
		r := resultOf(t, x, RunConfig{})
		return r.ModelDigest, r.Notes
	}
	none := fedavg.StrategySettings{}
	got, _ := digest(none, nil)
	equal, quiet := digest(none, fedavg.FedAvg{Rate: 1, Uniform: true})
	weighted, notes := digest(none, fedavg.FedAvg{Rate: 1})
	if got != equal || got == weighted {
		t.Errorf("model %s; equal weights give %s, and weights by size %s", got, equal, weighted)
	}
	if !slices.Contains(notes, ownWeightsNote) || slices.Contains(quiet, ownWeightsNote) {
		t.Errorf("notes with weights by size: %q; with equal weights: %q", notes, quiet)
	}
	// q-FedAvg keeps its weights, which depend on the loss.
	if fair, _ := digest(fedavg.StrategySettings{Name: "q-fedavg", Q: 1}, nil); fair == equal {
		t.Error("q-fedavg gave the model of an unweighted mean")
	}
}

func TestDrawBySizeIsRefusedByName(t *testing.T) {
	for reason, change := range map[string]func(x *Experiment){
		"differential privacy": func(x *Experiment) {
			x.Local = fedavg.LocalSettings{}
			x.Privacy = fedavg.Privacy{Protect: fedavg.ProtectExample, Epsilon: 3}
		},
		"asynchronous": func(x *Experiment) {
			x.Strategy.Name = "fedasync"
			x.Fleet.Speed.Examples = 100
		},
		"every node": func(x *Experiment) { x.Cohort.Nodes = 0 },
		"fixed sets": func(x *Experiment) {
			x.Privacy.Updates = "masked"
			x.Release = "best"
		},
		"trees": func(x *Experiment) {
			*x = Experiment{Partition: x.Partition, Cohort: x.Cohort,
				Data:         dataset.DataSettings{Name: "shop", Examples: 400, Users: 20},
				Architecture: model.Architecture{Name: "trees"}}
		},
	} {
		x := bySize()
		change(&x)
		err := fmt.Sprint(Check(x, RunConfig{}))
		if !strings.Contains(err, "cohort: draw") || !strings.Contains(err, reason) {
			t.Errorf("%s: %s", reason, err)
		}
	}
}

func TestDrawBySizeInBothFidelities(t *testing.T) {
	tier.Long.Require(t)
	for _, updates := range []string{"", "masked"} {
		x := bySize()
		x.Privacy.Updates = updates
		sameModels(t, x, RunConfig{Seed: 1})
	}
}
