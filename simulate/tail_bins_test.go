package simulate

import (
	"bytes"
	"testing"

	"choir.example/internal/data/schemas"
	"choir.example/internal/testutil/tier"
	"choir.example/model"
	"choir.example/simulate/dataset"
	"choir.example/simulate/partition"
)

// Data that is already binned gives the snapshots of a version without tail thresholds.
func TestResumedTreesKeepTheirBins(t *testing.T) {
	tier.Long.Require(t)
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	rows, err := new(dataset.Loader).LoadRows(dataset.DataSettings{Name: "shop", Examples: 600}, 1)
	check(err)
	binned, err := rows.WithInputs(schemas.InputsBins)
	check(err)
	x := Experiment{Name: "x", Rounds: 4, Architecture: model.Architecture{Name: "trees"},
		Partition: partition.Settings{Kind: "iid", Nodes: 2}, Personalise: new(false)}
	digests := map[string]bool{}
	for _, x.Own.Data = range []*dataset.Dataset{binned, rows} {
		var file bytes.Buffer
		want := resultOf(t, x, RunConfig{Seed: 1, Keep: func(s *Snapshot) (err error) {
			if s.Round == 2 {
				_, err = s.WriteTo(&file)
			}
			return err
		}}).ModelDigest
		start, err := ReadSnapshot(&file)
		check(err)
		x.Own.Data, digests[want] = rows, true
		if got := resultOf(t, x, RunConfig{Seed: 1, Start: start}).ModelDigest; got != want {
			t.Errorf("tails %v: resumed to %s, want %s", start.tails, got, want)
		}
	}
	if len(digests) != 2 {
		t.Error("a new run has no tail thresholds")
	}
}
