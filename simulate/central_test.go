package simulate

import (
	"strings"
	"testing"

	"choir.example/internal/testutil/tier"
)

func TestCentralNoiseLearns(t *testing.T) {
	tier.Quality.Require(t)
	for _, c := range []struct {
		name, metric string
		floor        float64
	}{{"private-counts", "hr@10", .13}, {"private-shoppers", "auc", .85}} {
		x := deviceExperiment(c.name)
		for _, seed := range x.Seeds {
			r := resultOf(t, x, RunConfig{Seed: seed})
			t.Log(c.name, r.Figures[c.metric], r.Privacy, r.Notes)
			if r.Figures[c.metric] < c.floor || r.Privacy.Epsilon > 8 {
				t.Errorf("%s: want %s of %v within epsilon 8", c.name, c.metric, c.floor)
			}
		}
	}
}

func TestCentralNoiseLimitsContributions(t *testing.T) {
	x := deviceExperiment("private-shoppers")
	x.Partition.Nodes, x.Privacy.Contributions, x.Rounds = 150, 2, 5
	tr, updates := prepared(t, x), 0
	for round := range x.Rounds {
		updates += len(tr.participation(round + 1).counted())
	}
	notes := strings.Join(resultOf(t, x, RunConfig{}).Notes, "\n")
	if updates != 200 || !strings.Contains(notes, "need 300 devices") { // statistics took 100
		t.Errorf("%d updates; notes: %s", updates, notes)
	}
}
