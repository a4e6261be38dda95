package simulate

import (
	"runtime"
	"testing"

	"choir.example/fedavg"
	"choir.example/internal/data/samples"
	"choir.example/internal/testutil/tier"
	"choir.example/model"
	"choir.example/simulate/dataset"
	"choir.example/simulate/partition"
)

// manyNodes is an experiment with many small nodes and a cohort of 100.
func manyNodes(t testing.TB, nodes, examples, features int) Experiment {
	t.Helper()
	set, err := samples.Blobs(examples+1000, features, 10, .6, 1)
	if err != nil {
		t.Fatal(err)
	}
	train, test := set.Divide(1000/float64(examples+1000), 1)
	return Experiment{
		Name: "many", Partition: partition.Settings{Nodes: nodes}, Cohort: CohortSettings{Nodes: 100},
		Architecture: model.Architecture{Name: "mlp"},
		Local:        fedavg.LocalSettings{Batch: 10, LearningRate: .05},
		Own:          Own{Data: &dataset.Dataset{Train: train, Test: test}},
		Fleet: FleetSettings{Speed: SpeedSettings{Examples: 100, Spread: .5},
			Availability: AvailabilitySettings{Day: .5, Night: .9}, Dropout: .1},
	}
}

// inUse returns the heap bytes in use. It runs the garbage collector twice, because a sync.Pool
// survives the first collection.
func inUse() int64 {
	runtime.GC()
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

// Ten thousand nodes need little more memory than their lists of examples, and rounds do not leak
// memory.
func TestMemoryIsFlat(t *testing.T) {
	tier.Long.Require(t)
	x := manyNodes(t, 10_000, 20_000, 20)
	x.Architecture.Hidden, x.Rounds, x.Evaluation.Every = []int{16}, 60, 60
	before := inUse()
	tr, err := newTrial(x, RunConfig{})
	if err != nil {
		t.Fatal(err)
	}
	if each := float64(inUse()-before) / 10_000; each > 400 {
		t.Errorf("a node takes %.0f bytes beside its examples, want at most 400", each)
	}
	runtime.KeepAlive(tr)
	var early, late int64
	if _, err := Run(t.Context(), x, RunConfig{Progress: func(p Point) {
		switch p.Round {
		case 10:
			early = inUse()
		case 60:
			late = inUse()
		}
	}}); err != nil {
		t.Fatal(err)
	}
	// For scale: an update takes 2 kB, and 50 rounds produce 4,500 updates.
	if grown := late - early; grown > 200_000 {
		t.Errorf("50 rounds left %d bytes behind, want at most 200,000", grown)
	}
}

// BenchmarkFleet runs 100 rounds with ten thousand nodes, 60,000 examples in the shape of small
// images, the 2NN and a cohort of 100. It reports seconds per round, and how much the heap grew
// from round 10 to round 100.
func BenchmarkFleet(b *testing.B) {
	b.Run("10000/2nn/cohort100", func(b *testing.B) {
		x := manyNodes(b, 10_000, 60_000, 784)
		x.Rounds, x.Evaluation.Every = 100, 10
		for b.Loop() {
			var early, late int64
			r, err := Run(b.Context(), x, RunConfig{Progress: func(p Point) {
				switch p.Round {
				case 10:
					early = inUse()
				case 100:
					late = inUse()
				}
			}})
			if err != nil {
				b.Fatal(err)
			}
			b.ReportMetric(r.SecondsPerRound, "s/round")
			b.ReportMetric(float64(late-early)/1e6, "MB/90rounds")
		}
	})
}
