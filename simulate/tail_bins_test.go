package simulate

import (
	"bytes"
	"cmp"
	"testing"

	"choir.example/internal/data/schemas"
	"choir.example/internal/testutil/tier"
	"choir.example/model"
	"choir.example/simulate/dataset"
	"choir.example/simulate/partition"
)

// An earlier version wrote the snapshots of inputs: bins, but with the identity of the default.
func TestResumedTreesKeepTheirBins(t *testing.T) {
	tier.Long.Require(t)
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	x := Experiment{Name: "x", Rounds: 4, Architecture: model.Architecture{Name: "trees"},
		Data:      dataset.DataSettings{Name: "shop", Examples: 600},
		Partition: partition.Settings{Kind: "iid", Nodes: 2}, Personalise: new(false)}
	digests, identity := map[string]bool{}, ""
	for _, x.Inputs = range []string{"", schemas.InputsBins} {
		var file bytes.Buffer
		want := resultOf(t, x, RunConfig{Seed: 1, Keep: func(s *Snapshot) (err error) {
			if s.Round == 2 {
				_, err = s.WriteTo(&file)
			}
			return err
		}}).ModelDigest
		start, err := ReadSnapshot(&file)
		check(err)
		identity = cmp.Or(identity, start.identity)
		x.Inputs, start.identity, digests[want] = "", identity, true
		if got := resultOf(t, x, RunConfig{Seed: 1, Start: start}).ModelDigest; got != want {
			t.Errorf("tails %v: resumed to %s, want %s", start.tails, got, want)
		}
	}
	if len(digests) != 2 {
		t.Error("a new run has no tail thresholds")
	}
}
