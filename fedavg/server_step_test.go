package fedavg

import (
	"context"
	"math/rand/v2"
	"reflect"
	"runtime"
	"slices"
	"testing"

	"choir.example/internal/testutil/tier"
	"choir.example/model"
)

// wide returns an algorithm whose model spans several full blocks and a partial block.
func wide(t *testing.T, s Strategy) *Algorithm {
	t.Helper()
	n, err := model.Spec{Input: []int{1}, Loss: "squared", Layers: []model.LayerSpec{
		{Kind: "dense", Units: 400}, {Kind: "dense", Units: 400}, {Kind: "dense", Units: 1},
	}}.Compile()
	must(t, err)
	a := line(t, Settings{})
	a.Network, a.Strategy, a.Local.Rate = n, s, 1e-3
	return a
}

// copiesMade returns the memory that f allocates, as a multiple of the model's size.
func copiesMade(a *Algorithm, f func()) float64 {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	f()
	runtime.ReadMemStats(&after)
	return float64(after.TotalAlloc-before.TotalAlloc) / 4 / float64(a.Size())
}

// usersOwn wraps a strategy to hide its type, as if it were user-defined. Its server step then
// receives the whole model instead of blocks.
type usersOwn struct{ Strategy }

// A server step that runs block by block gives the same bits as a step on the whole model, and
// allocates only the next model.
func TestStepInBlocks(t *testing.T) {
	tier.Long.Require(t)
	for _, name := range Strategies() {
		s, err := StrategySettings{Name: name}.Strategy()
		if err != nil {
			s = map[string]Strategy{"q-fedavg": qFedAvg{1}, "fedprox": FedProx{FedAvg{Rate: 1}, .1},
				"fedper": fedPer{FedAvg: FedAvg{Rate: 1}}}[name]
		}
		a := wide(t, s)
		if !a.stepsInBlocks() {
			if !slices.Contains([]string{"feddf", "fedasync", "fedbuff"}, name) {
				t.Errorf("%s needs a whole mean", name)
			}
			continue
		}
		random, sum := rand.New(rand.NewPCG(1, 2)), NewSum(a.Shape())
		sum.Count, sum.Weight = 3, 7
		for _, v := range append(sum.Vectors, sum.Scalars) {
			for k := range v {
				v[k] = 1 + random.Int64N(1<<20)
			}
		}
		global, whole := a.Network.Initial(1), wide(t, usersOwn{s})
		state, wanted := a.FirstState(), a.FirstState()
		for round := range uint64(2) {
			c := Counted{Sum: sum, Fleet: 5, Round: round + 1}
			want, err := whole.Combine(global, wanted, c)
			must(t, err)
			if n := copiesMade(a, func() { global, err = a.Combine(global, state, c) }); n > 1.3 {
				t.Errorf("%s: %.1f copies of the model", name, n)
			}
			if err != nil || !slices.Equal(global, want) || !reflect.DeepEqual(state, wanted) {
				t.Errorf("%s differs in round %d: %v", name, round+1, err)
			}
		}
	}
}

// A client that may overwrite the global model (Work.Spend) produces the same update, and allocates
// only one additional copy of the model.
func TestSpendingClient(t *testing.T) {
	for _, a := range []*Algorithm{wide(t, FedAvg{Rate: 1}), ratings(t, FedAvg{Rate: 1}),
		ratings(t, scaffold{FedAvg{Rate: 1}})} {
		used, err := NewClient(a)
		must(t, err)
		for row, spend := range []bool{true, false, true, true} {
			w := Work{Global: a.Network.Initial(1), Shared: a.Shared(a.FirstState()),
				X: []float32{float32(row)}, Y: []float32{1}}
			fresh, err := NewClient(a)
			must(t, err)
			want, err := fresh.Update(context.Background(), w)
			must(t, err)
			w.Spend = spend
			got, err := used.Update(context.Background(), w)
			if err != nil || !reflect.DeepEqual(got, want) {
				t.Errorf("%d parameters, row %d: another update, %v", a.Size(), row, err)
			}
		}
	}
	a := wide(t, FedAvg{Rate: 1})
	a.Batch = 1
	w := Work{Global: a.Network.Initial(1), X: []float32{1}, Y: []float32{1}, Spend: true}
	if n := copiesMade(a, func() {
		c, err := NewClient(a)
		must(t, err)
		_, err = c.Update(context.Background(), w)
		must(t, err)
	}); n > 1.5 {
		t.Errorf("%.1f copies of the model", n)
	}
}

// Writing a model file and reading it each allocate one copy of the model.
func TestFilesCostOneCopy(t *testing.T) {
	a := wide(t, FedAvg{Rate: 1})
	m := &model.Model{Network: a.Network, Params: a.Network.Initial(1)}
	var file []byte
	var read *model.Model
	var err error
	out := copiesMade(a, func() { file, err = m.Encode() })
	must(t, err)
	in := copiesMade(a, func() { read, err = model.DecodeAny(file) })
	if err != nil || !slices.Equal(read.Params, m.Params) || max(out, in) > 1.3 {
		t.Errorf("%.1f copies to write, %.1f to read, %v", out, in, err)
	}
}
