package trees

import (
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
)

// randomModel returns full trees with random splits on inputs whose bins end around the borders of
// words.
func randomModel(rng *rand.Rand, depth, trees int) (*Ensemble, []float32) {
	e := New(Shape{Objective: Squared{}, Trees: trees, Depth: depth, Bins: 32, Rate: .2,
		Inputs: []Input{{MaxBins, true}, {64, true}, {}, {1, false}, {23, false}, {63, false},
			{64, false}, {192, false}, {MaxCategories, false}}})
	params := make([]float32, e.ends[3])
	m := e.model(params)
	m.state[stepsIndex] = float32(trees)
	for i := range m.splits {
		s := split{input: rng.IntN(len(e.Inputs))}
		if in := e.Inputs[s.input]; in.Ordered {
			s.threshold = rng.IntN(in.Bins + 1)
			s.missingRight = rng.IntN(2) == 1
		} else {
			for range setWords(in.Bins) {
				s.set = append(s.set, float32(rng.IntN(1<<wordBits)))
			}
		}
		m.splits[i] = m.store(s)
	}
	for i := range m.leaves {
		m.leaves[i] = rng.Float32()
	}
	return e, params
}

func randomRows(rng *rand.Rand, e *Ensemble, rows int) (x []float32) {
	for range rows {
		for _, in := range e.Inputs {
			x = append(x, float32(rng.IntN(in.Bins+1)))
		}
	}
	return x
}

func TestBatchesFollowEveryKindOfSplit(t *testing.T) {
	const rows = 3*batchRows + 5
	for _, depth := range []int{1, 5, MaxDepth} {
		rng := rand.New(rand.NewPCG(uint64(depth), 0))
		e, params := randomModel(rng, depth, 30)
		x := randomRows(rng, e, rows)
		got, want := make([]float32, rows), make([]float32, rows)
		e.NewPredictor(params).Predict(x, got)
		e.model(params).walkRows(0, x, want)
		if !slices.Equal(got, want) {
			t.Errorf("depth %d: batches and single rows differ", depth)
		}
	}
}

func TestAPredictorFollowsChangedParameters(t *testing.T) {
	const rows, trees = batchRows, 8
	rng := rand.New(rand.NewPCG(2, 0))
	e, params := randomModel(rng, 3, trees)
	m, p, x := e.model(params), e.NewPredictor(params), randomRows(rng, e, rows)
	for i, change := range []func(){
		func() { m.state[stepsIndex] = trees / 2 },
		func() { m.state[stepsIndex] = trees },
		func() { slices.Reverse(m.splits) },
		func() {
			for _, code := range m.splits {
				clear(m.decode(code).set)
			}
		},
		func() { slices.Reverse(m.leaves) },
	} {
		change()
		got, want := make([]float32, rows), make([]float32, rows)
		p.Predict(x, got)
		m.walkRows(0, x, want)
		if !slices.Equal(got, want) {
			t.Errorf("after change %d, batches and single rows differ", i)
		}
	}
}

func TestConcurrentBatchesDoNotInterfere(t *testing.T) {
	const rows = 50 * batchRows
	rng := rand.New(rand.NewPCG(3, 0))
	e, params := randomModel(rng, 5, 30)
	p := e.NewPredictor(params)
	var group sync.WaitGroup
	for range 8 {
		x := randomRows(rng, e, rows)
		group.Go(func() {
			got, want := make([]float32, rows), make([]float32, rows)
			p.Predict(x, got)
			e.model(params).walkRows(0, x, want)
			if !slices.Equal(got, want) {
				t.Error("batches and single rows differ")
			}
		})
	}
	group.Wait()
}

func BenchmarkPredictBatches(b *testing.B) {
	const rows = 4096
	rng := rand.New(rand.NewPCG(1, 0))
	e, params := randomModel(rng, 6, 100)
	x, out := randomRows(rng, e, rows), make([]float32, rows)
	p := e.NewPredictor(params)
	for b.Loop() {
		p.Predict(x, out)
	}
}
