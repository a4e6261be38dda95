package job_test

import (
	"fmt"
	"runtime"
	"testing"

	"choir.example/fedavg"
	"choir.example/internal/job/footprint"
	"choir.example/internal/testutil/tier"
	"choir.example/model"
)

// allocated returns the bytes that f allocates, which is an upper bound on its peak memory.
func allocated(f func()) int64 {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	f()
	runtime.ReadMemStats(&after)
	return int64(after.TotalAlloc - before.TotalAlloc)
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// The estimates cover all that training and the server's step allocate, for each strategy, rule and
// optimiser. TestLargeModel in live compares them with the peaks of whole processes.
func TestEstimatesCoverAllocations(t *testing.T) {
	tier.Long.Require(t)
	var all []fedavg.Settings
	for _, name := range []string{"fedavg", "fedsgd", "scaffold", "fednova", "fedavgm", "fedadam",
		"feddyn"} {
		all = append(all, fedavg.Settings{Strategy: fedavg.StrategySettings{Name: name}})
	}
	for _, kind := range []string{"gd", "momentum", "nesterov", "rmsprop", "adam", "adamw",
		"adagrad"} {
		all = append(all,
			fedavg.Settings{Local: fedavg.LocalSettings{Optimiser: model.Optimiser{Kind: kind}}})
	}
	for _, r := range []fedavg.RobustSettings{{Rule: "median"}, {Rule: "krum", F: 1},
		{Rule: "geometric-median"}, {Rule: "centred-clipping"}, {Rule: "median", Bucket: 2}} {
		all = append(all, fedavg.Settings{Robust: r})
	}
	all = append(all, fedavg.Settings{Compression: fedavg.Compression{Codec: "adaptive"}})
	for _, s := range all {
		s.Architecture = model.Architecture{Name: "mlp", Hidden: []int{1000, 1000}}
		s.Local.Clip = 1
		a, err := s.Algorithm([]int{1}, 1)
		if err != nil {
			t.Fatal(err)
		}
		tiled := a.InTiles(a.NewPlan(nil, a.Network.Initial(1)))
		// A quarter of a model copy for fixed-size buffers, and each core's buffers for a tile.
		slack := int64(a.Size() + runtime.GOMAXPROCS(0)<<19)
		var u *fedavg.Update
		node := allocated(func() {
			var shared [][]float32
			if a.Strategy.Needs().Shared > 0 {
				shared = a.Shared(a.FirstState())
			}
			u = must(must(fedavg.NewClient(a)).Update(t.Context(), fedavg.Work{Spend: true, Round: 1,
				Global: a.Network.Initial(1), Shared: shared, Tiles: tiled.Plan(),
				X: []float32{1}, Y: []float32{1}}))
		})
		const updates = 6
		step := allocated(func() {
			c := fedavg.Counted{Sum: fedavg.NewSum(tiled.Shape()), Fleet: updates, Round: 1}
			for i := range updates {
				if err := c.Sum.Add(u); err != nil {
					t.Fatal(err)
				}
				if a.Each() {
					c.Each = append(c.Each, fedavg.Named{Node: fmt.Sprint(i), Update: u.Clone()})
				}
			}
			must(tiled.Combine(a.Network.Initial(1), a.FirstState(), c))
		})
		if n, c := footprint.Node(a, 1), footprint.Coordinator(a, footprint.Plan{Updates: updates}); node > n+slack ||
			step > c+slack || n > 2*node || c > 2*step {
			t.Errorf("%T, %T, %q: a node takes %d of %d bytes, a step %d of %d", a.Strategy, a.Rule,
				a.Local.Optimiser.Kind, node, n, step, c)
		}
	}
}
