package simulate

import (
	"slices"
	"strings"
	"testing"

	"choir.example/internal/testutil/tier"
	"choir.example/model"
	"choir.example/simulate/dataset"
	"choir.example/simulate/internal/fixture"
	"choir.example/simulate/partition"
)

// Picture shows how examples are distributed over nodes, without running the experiment. In this
// test there is one node per device, and all examples of the data set are used.
func TestPictureOfAnExperiment(t *testing.T) {
	tier.Long.Require(t)
	x := Experiment{
		Name: "p", Data: dataset.DataSettings{Name: "fedprox-synthetic"},
		Partition:    partition.Settings{Kind: "natural"},
		Architecture: model.Architecture{Name: "logistic"},
	}
	p, err := Picture(x, RunConfig{Seed: 2})
	if err != nil {
		t.Fatal(err)
	}
	d, err := (&dataset.Loader{}).Load(x.Data, 2)
	if err != nil {
		t.Fatal(err)
	}
	sum := 0
	for _, n := range p.Examples {
		sum += n
	}
	if len(p.Examples) != 30 || len(p.Labels) != 30 || sum != d.Train.Len() {
		t.Errorf("%d examples on %d nodes, want %d on 30", sum, len(p.Examples), d.Train.Len())
	}
	x.Partition.Nodes = -3
	if _, err := Picture(x, RunConfig{}); err == nil ||
		!strings.Contains(err.Error(), "experiment p: partition: -3 nodes") {
		t.Error(err)
	}
}

// Picture names the shop whose examples a node has, or several shops if there are fewer nodes than
// shops.
func TestPictureNamesValues(t *testing.T) {
	csv, _ := fixture.VisitRows(90)
	dir := fixture.Files(t, map[string]string{"v.csv": csv, "v.json": fixture.VisitSchema})
	x := Experiment{Name: "p",
		Data: dataset.DataSettings{Path: dir + "/v.csv", Schema: dir + "/v.json",
			By: "store"}, Architecture: model.Architecture{Name: "logistic"}}
	for _, c := range []struct {
		by     partition.Settings
		column string
		values []string
	}{
		{partition.Settings{Kind: "natural"}, "store", []string{"s0", "s1", "s2"}},
		{partition.Settings{Kind: "natural", Nodes: 1}, "store", []string{"s0, s1, s2"}},
		{partition.Settings{Kind: "column", Column: "device"}, "device", []string{"(none)", "phone"}},
		{partition.Settings{Nodes: 3}, "", nil},
	} {
		x.Partition = c.by
		if p, err := Picture(x, RunConfig{}); err != nil || p.Column != c.column ||
			!slices.Equal(p.Values, c.values) {
			t.Errorf("%+v: %q %q, %v", c.by, p.Column, p.Values, err)
		}
	}
	if got := joinFirstNames([]string{"a", "b", "c", "d", "e"}); got != "a, b, c and 2 more" {
		t.Error(got)
	}
}
