package simulate

import (
	"fmt"
	"math"
	"testing"

	"choir.example/internal/testutil/tier"
	"choir.example/model/predict"
	"choir.example/simulate/dataset"
	"choir.example/simulate/internal/fixture"
	"choir.example/simulate/partition"
)

func TestArraysTrainInBothFidelities(t *testing.T) {
	tier.Long.Require(t)
	dir := fixture.Unzip(t, "dataset/testdata/arrays.zip")
	for _, c := range []struct{ path, partition, architecture string }{
		{"clients", "natural", ""}, {"hub", "dirichlet", ""}, {"flat.npz", "shards", ""},
		{"regression.npz", "iid", ""}, {"regression.npz", "iid", "trees"},
	} {
		t.Run(fmt.Sprint(c), func(t *testing.T) {
			x := Experiment{Name: "arrays", Data: dataset.DataSettings{Path: dir + "/" + c.path},
				Partition: partition.Settings{Kind: c.partition, Nodes: 3}, Rounds: 2}
			x.Architecture.Name = c.architecture
			sameModels(t, x, RunConfig{Seed: 1})
		})
	}
}

// The file's labels are 110.5 + 10x.
func TestAModelOfArraysPredictsInTheFilesUnits(t *testing.T) {
	x := Experiment{Name: "arrays", Partition: partition.Settings{Nodes: 1}, Rounds: 60}
	x.Data.Path = fixture.Unzip(t, "dataset/testdata/arrays.zip") + "/regression.npz"
	var release *predict.Release
	digests(t, x, RunConfig{Model: func(file []byte) (err error) {
		release, err = predict.Load(file)
		return err
	}})
	got, err := release.Predict(map[string]any{"x0": 1}, predict.Options{})
	if err != nil || math.Abs(float64(got.Outputs[0].Numbers[0])-120.5) > 1.5 {
		t.Errorf("got %v, %v; want about 120.5", got, err)
	}
}
