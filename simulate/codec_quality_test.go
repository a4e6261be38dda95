package simulate

import (
	"path/filepath"
	"testing"

	"choir.example/fedavg"
	"choir.example/internal/testutil/tier"
	"choir.example/model"
	"choir.example/simulate/dataset"
	"choir.example/simulate/partition"
)

// codecExperiments returns experiments with ten non-IID nodes and 30 rounds. In the image
// experiments, a node holds 1,000 images on average.
func codecExperiments(t *testing.T, dir string) []Experiment {
	images, err := new(dataset.Loader).Load(dataset.DataSettings{Name: "fashion-mnist",
		Path: filepath.Join(dir, "fashion-mnist")}, 0)
	if err != nil {
		t.Fatal(err)
	}
	const rows = 10_000
	images.Train.X, images.Train.Y = images.Train.X[:rows*28*28], images.Train.Y[:rows]
	mlp := Experiment{Name: "2nn", Own: Own{Data: images},
		Partition:    partition.Settings{Kind: "dirichlet", Nodes: 10, Alpha: .3},
		Architecture: model.Architecture{Name: "mlp"},
		Local:        fedavg.LocalSettings{Batch: 50, LearningRate: .05}}
	cnn := mlp
	cnn.Name, cnn.Architecture = "cnn", model.Architecture{Loss: "softmax", Layers: []model.LayerSpec{
		{Kind: "conv", Filters: 16, Kernel: 5, Activation: "relu"}, {Kind: "maxpool", Kernel: 2},
		{Kind: "conv", Filters: 32, Kernel: 5, Activation: "relu"}, {Kind: "maxpool", Kernel: 2},
		{Kind: "flatten"}, {Kind: "dense", Units: 512, Activation: "relu"}, {Kind: "dense", Units: 10}}}
	b, _ := BuiltinNamed("banking77-questions")
	text := b.Experiment
	text.Name, text.Data.Path, text.Partition.Nodes = "text", filepath.Join(dir, "banking77"), 10
	return []Experiment{mlp, cnn, text}
}

// codecFigures holds means over seeds: the accuracy of the last three rounds in percentage points,
// and the bytes that a node uploads and downloads after round 1, as fractions of the float32
// model's size.
type codecFigures struct{ points, up, down float64 }

func measureCodec(t *testing.T, x Experiment) (f codecFigures) {
	// This is an upper bound on the bytes added by envelopes, tasks and receipts, and by keys and
	// shares under secure aggregation. Tests with real nodes verify the bound.
	const envelopes = 4000
	x.Rounds, x.Evaluation = 30, EvaluationSettings{}
	seeds := float64(tier.Size(3))
	for seed := range uint64(seeds) {
		var float32Bytes float64
		_, err := Run(t.Context(), x, RunConfig{Seed: seed, Progress: func(p Point) {
			nodes := float64(x.Partition.Nodes)
			if p.Round == 1 {
				float32Bytes = float64(p.Received) / nodes
				return
			}
			f.up += (float64(p.Sent)/nodes + envelopes) / float32Bytes / 29 / seeds
			f.down += (float64(p.Received)/nodes + envelopes) / float32Bytes / 29 / seeds
			if p.Round > 27 {
				f.points += 100 * p.Accuracy / 3 / seeds
			}
			if p.Skipped != "" {
				t.Logf("seed %d, round %d: %s", seed, p.Round, p.Skipped)
			}
		}})
		if err != nil {
			t.Fatal(err)
		}
	}
	return f
}

// TestCodecMetrics measures the values for the table in docs/explanation/compression.md.
func TestCodecMetrics(t *testing.T) {
	tier.Datasets.Require(t)
	dir := tier.DataDir(t)
	for _, x := range codecExperiments(t, dir) {
		t.Run(x.Name, func(t *testing.T) {
			exact := measureCodec(t, x)
			t.Logf("exact: %.2f %%", exact.points)
			x.Compression.Codec = fedavg.CodecAdaptive
			for _, c := range []struct {
				updates string
				up      float64
			}{{"plain", 1. / 30}, {"masked", 1. / 3}} {
				t.Run(c.updates, func(t *testing.T) {
					x.Privacy.Updates = c.updates
					f := measureCodec(t, x)
					t.Logf("%+.2f points, 1/%.2f up, 1/%.1f down", f.points-exact.points, 1/f.up, 1/f.down)
					if f.points < exact.points-.3 || f.up > c.up || f.down > 1./15 {
						t.Errorf("want at most .3 points less, 1/%.0f up and 1/15 down", 1/c.up)
					}
				})
			}
		})
	}
}
