package simulate

import (
	"reflect"
	"strings"
	"testing"

	"choir.example/internal/job"
	"choir.example/internal/job/footprint"
	"choir.example/internal/testutil/tier"
	"choir.example/model"
)

func deviceExperiment(name string) Experiment {
	b, _ := BuiltinNamed("devices-" + name)
	return b.Experiment
}

func prepared(t *testing.T, x Experiment) *trial {
	t.Helper()
	tr, err := newTrial(x, RunConfig{})
	if err != nil {
		t.Fatal(err)
	}
	return tr
}

func TestDeviceMetrics(t *testing.T) {
	tier.Quality.Require(t)
	for _, c := range []struct {
		name, metric string
		floor        float64
	}{{"next-item", "hr@10", .21}, {"shoppers", "auc", .92}, {"loans", "auc", .77}} {
		t.Run(c.name, func(t *testing.T) {
			x, mean := deviceExperiment(c.name), map[string]float64{}
			for _, x.Privacy.Updates = range []string{"plain", "masked"} {
				for _, seed := range x.Seeds {
					r := resultOf(t, x, RunConfig{Seed: seed})
					mean[x.Privacy.Updates] += r.Figures[c.metric] / float64(len(x.Seeds))
				}
			}
			t.Log(mean)
			if mean["plain"] < c.floor || mean["masked"] < mean["plain"]-.02 {
				t.Errorf("want %s of %v, and at most 0.02 less with masks", c.metric, c.floor)
			}
		})
	}
}

func TestDeviceRecommenderFitsAPhone(t *testing.T) {
	tier.Long.Require(t)
	x := deviceExperiment("next-item")
	x.Privacy.Updates, x.Rounds = "masked", 0
	tr := prepared(t, x)
	bytes := footprint.Node(tr.algorithm, 1)
	t.Log(bytes, "bytes")
	if bytes > 32<<20 || tr.exp.Strategy.Name != "fedadam" || tr.validator != nil || tr.rounds != 400 {
		t.Errorf("%d bytes with %+v", bytes, tr.exp)
	}
}

func TestDeviceStatisticsComeFromOneCohort(t *testing.T) {
	x := deviceExperiment("shoppers")
	devices := prepared(t, x)
	x.Population, x.Source = "", ""
	shops := prepared(t, x)
	if devices.cohortSize != 20 || shops.cohortSize != 600 ||
		reflect.DeepEqual(devices.data.Statistics, shops.data.Statistics) {
		t.Errorf("cohorts of %d and %d, or equal statistics", devices.cohortSize, shops.cohortSize)
	}
	if len(devices.result.Notes) > 0 ||
		!strings.Contains(strings.Join(shops.result.Notes, ""), "population: devices") {
		t.Errorf("notes %q and %q", devices.result.Notes, shops.result.Notes)
	}
}

func TestDeviceCountsTakeEveryNode(t *testing.T) {
	x := smallShop(t, model.RecommendBoth)
	x.Population, x.Partition.Nodes, x.Rounds = "devices", 30, 2
	if s := resultOf(t, x, RunConfig{}).Series; s[0].Counted != 30 || s[1].Counted != 20 {
		t.Errorf("rounds: %+v", s)
	}
}

// Each round has 80 validation rows, so a pool has 13 rounds.
func TestDeviceRunComparesPoolsOfRounds(t *testing.T) {
	x := small()
	x.Population, x.Cohort.Nodes, x.Rounds = "devices", 0, 100
	x.StopEarly, x.Release = StopEarly{1, 1}, job.ReleaseBest
	if r := resultOf(t, x, RunConfig{}); r.Rounds != 27 || r.ReleasedRound != 27 {
		t.Errorf("released round %d of %d", r.ReleasedRound, r.Rounds)
	}
}

func TestDeviceExperimentRefusals(t *testing.T) {
	tier.Long.Require(t)
	for want, change := range map[string]func(*Experiment, *RunConfig){
		"expected devices":  func(x *Experiment, _ *RunConfig) { x.Population = "phones" },
		"may never return":  func(x *Experiment, _ *RunConfig) { x.Strategy.Name = "scaffold" },
		"the math fidelity": func(_ *Experiment, c *RunConfig) { c.Fidelity = System },
		"release needs": func(x *Experiment, _ *RunConfig) {
			x.Privacy.Updates, x.Release = "masked", job.ReleaseBest
		},
		"trees": func(x *Experiment, _ *RunConfig) {
			x.Privacy.Updates, x.Architecture.Name = "masked", model.TreesName
		},
	} {
		x, cfg := deviceExperiment("shoppers"), RunConfig{}
		change(&x, &cfg)
		if err := Check(x, cfg); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}
