package simulate

import (
	"slices"
	"testing"

	"choir.example/fedavg"
	"choir.example/internal/testutil/tier"
	"choir.example/model"
	"choir.example/simulate/partition"
)

// The adaptive codec sends the histograms of trees without loss, in fewer bytes.
func TestCodecKeepsTrees(t *testing.T) {
	for _, fidelity := range []Fidelity{Math, System} {
		t.Run(string(fidelity), func(t *testing.T) {
			if fidelity == System {
				tier.Long.Require(t)
			}
			x := Experiment{Name: "trees", Rounds: 4, Partition: partition.Settings{Nodes: 4},
				Architecture: model.Architecture{Name: "trees", Depth: 4}}
			x.Data.Name = "shoppers"
			cfg := RunConfig{Seed: 1, Fidelity: fidelity}
			want, plain := digests(t, x, cfg)
			x.Compression.Codec = fedavg.CodecAdaptive
			got, coded := digests(t, x, cfg)
			share := float64(coded.BytesUp) / float64(plain.BytesUp)
			t.Logf("%d bytes up in place of %d: %.3f", coded.BytesUp, plain.BytesUp, share)
			if !slices.Equal(got, want) || share > .9 {
				t.Errorf("models %v, want %v in at most 0.9 of the bytes", got, want)
			}
		})
	}
}
