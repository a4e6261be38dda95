package simulate

import (
	"slices"
	"strings"
	"testing"

	"choir.example/model/data"
	"choir.example/simulate/dataset"
	"choir.example/simulate/partition"
)

// Custom data is rejected before training if it is inconsistent.
func TestOwnDataIsChecked(t *testing.T) {
	for want, change := range map[string]func(d *dataset.Dataset){
		"800 training and 0 test " +
			"examples": func(d *dataset.Dataset) {
			d.Test = data.Set{Input: []int{2}, Targets: 1, Classes: 3}
		},
		`column "c" has 3 values for 800 examples`: func(d *dataset.Dataset) {
			d.Columns = map[string][]int32{"c": {1, 2, 3}}
		},
		`the data set has no column "shop"`: func(d *dataset.Dataset) { d.Natural = "shop" },
		"example 0 has label 7; " +
			"expected 0 to 2": func(d *dataset.Dataset) { d.Train.Y[0] = 7 },
		"this kind of partition modifies feature values, so it cannot be used " +
			"with a data set whose inputs are ids": func(d *dataset.Dataset) { d.Tables = []int{3} },
	} {
		x := small()
		x.Partition.Kind = "noise"
		change(x.Own.Data)
		if _, err := Run(t.Context(), x, RunConfig{}); err == nil ||
			!strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
}

// With feature noise, each node has its own noise and always sees the same noisy values. The test
// set gets a mixture of all nodes' noise. The shared data set is not modified.
func TestNoiseBelongsToNodes(t *testing.T) {
	x := small()
	x.Partition = partition.Settings{Kind: "noise", Nodes: 8, Variance: 4}
	before := slices.Clone(x.Own.Data.Test.X)
	tr, err := newTrial(x, RunConfig{Seed: 1})
	if err != nil {
		t.Fatal(err)
	}
	var all []float64
	for node := range tr.parts {
		seen, y := tr.appendExamples("train", node, tr.parts[node], nil, nil)
		again, _ := tr.appendExamples("train", node, tr.parts[node], make([]float32, 3), nil)
		if !slices.Equal(seen, again[3:]) || len(y) != len(tr.parts[node]) {
			t.Errorf("node %d sees its examples otherwise the second time", node)
		}
		squares := 0.0
		for i, e := range tr.parts[node] {
			d := float64(seen[2*i] - x.Own.Data.Train.X[2*e])
			squares += d * d
		}
		all = append(all, squares/float64(len(y)))
	}
	// expected variances are 0.5 and 4, each estimated from 100 examples
	if all[0] > 1 || all[7] < 2.5 || all[7] > 6 {
		t.Errorf("variances %v, want from .5 to 4", all)
	}
	if !slices.Equal(before, x.Own.Data.Test.X) {
		t.Error("the shared test set changed")
	}
	quiet, loud := 0.0, 0.0
	for i := range before {
		d := float64(tr.data.Test.X[i] - before[i])
		switch i / 2 % 8 {
		case 0:
			quiet += d * d
		case 7:
			loud += d * d
		}
	}
	if ratio := loud / quiet; ratio < 5 || ratio > 12 { // the expected ratio is 8
		t.Errorf("the last node's view of the test set is %v times as noisy as the first one's, want 8",
			ratio)
	}
}
