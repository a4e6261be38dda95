package basket

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"choir.example/internal/encoding/sparse"
	"choir.example/internal/testutil/tier"
)

func emptyModel(ids int) Model { return View(make([]float32, Size(ids, Width(ids))), ids) }

// trainedOn returns the model after two rounds with the same sum.
func trainedOn(ids int, sum []int64) Model {
	m := emptyModel(ids)
	m.Advance(sum)
	m.Advance(sum)
	return m
}

func (m Model) weight(a, b int32) float64 {
	scores := make([]float32, m.ids())
	m.vote(scores, a, 1)
	return float64(scores[b])
}

// EASE is a ridge regression of each item on all others, so its weights solve the normal equations.
func TestWeightsSolveTheRidgeRegression(t *testing.T) {
	const items = 11
	rng := rand.New(rand.NewPCG(1, 0))
	var sales []sale
	var gram [items + 1][items + 1]float64
	for customer := range 200 {
		bought := rng.Perm(items)[:1+rng.IntN(6)]
		for _, a := range bought {
			sales = append(sales, sale{customer: float64(customer), item: float64(a + 1)})
			for _, b := range bought {
				gram[a+1][b+1]++
			}
		}
	}
	s := purchaseSchema(t, items)
	half := slices.IndexFunc(sales, func(s sale) bool { return s.customer == 80 })
	m := Fit(logOf(s, sales[:half]), logOf(s, sales[half:]))
	for a := int32(1); a <= items; a++ {
		for b := int32(1); b <= items; b++ {
			got := (gram[a][a] + penalty) * m.weight(a, b)
			for c := int32(1); c <= items; c++ {
				got += gram[a][c] * m.weight(c, b)
			}
			if a != b && math.Abs(got-gram[a][b]) > 1e-3 {
				t.Fatalf("items %d and %d: the weights give %v, want %v", a, b, got, gram[a][b])
			}
		}
	}
}

func randomSum(ids int, draw func() int64) []int64 {
	sum := make([]int64, CountsLen(ids))
	for i := range sum {
		sum[i] = draw()
	}
	return sum
}

func TestRarePairsDoNotAffectTheModel(t *testing.T) {
	const ids = 40
	rng := rand.New(rand.NewPCG(1, 0))
	sum := randomSum(ids, func() int64 { return rng.Int64N(9) })
	before := trainedOn(ids, sum)
	customers, _, pairs, _ := sections(sum, ids)
	for _, counts := range [][]int64{customers, pairs} {
		for i, n := range counts {
			if n < MinCustomers {
				counts[i] = (n + 1) % MinCustomers
			}
		}
	}
	if !reflect.DeepEqual(before, trainedOn(ids, sum)) {
		t.Error("counts below the threshold changed the model")
	}
	// The same sum gives the same bits on every processor.
	digest := fmt.Sprintf("%.8x", sha256.Sum256(fmt.Appendf(nil, "{%v %v %v %v %v}", before.width,
		before.weights, before.neighbours, before.popularity, before.customers)))
	if digest != "0c7bb69ae4d25e5c" {
		t.Errorf("the model's digest is %s", digest)
	}
}

func TestAnySumGivesAValidModel(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 0))
	for _, ids := range []int{2, 60, maxFrequent + 9} {
		sum := randomSum(ids, func() int64 { return (rng.Int64() - 1<<61) >> rng.IntN(64) })
		clear(sum[min(ids, 60):ids]) // keep the matrix small
		m, scores := trainedOn(ids, sum), make([]float32, ids)
		m.Related(scores, []int32{1})
		if total := clampAndSum(scores); !m.Valid() || !(total < 1.001) {
			t.Errorf("%d ids: valid %v, and the scores add up to %v", ids, m.Valid(), total)
		}
	}
}

func TestSumOfFullSketchesDecodes(t *testing.T) {
	const ids, nodes = maxFrequent + 100, 5
	rng := rand.New(rand.NewPCG(1, 0))
	sum, want, got := make([]int64, sketchLen(ids)), map[uint64]int32{}, map[uint64]int32{}
	for range nodes {
		cells := make([]int32, len(sum))
		s := sketch{sparse.Dense(cells), 0, len(cells)}
		for range s.capacity() / nodes {
			p := pair{1 + rng.Int32N(200), 1000 + rng.Int32N(600), 1 + rng.Int32N(1000)}
			s.add(p)
			want[p.key()] += p.count
		}
		for i, x := range cells {
			sum[i] += int64(x)
		}
	}
	for _, p := range decodeSketch(sum, ids) {
		got[p.key()] += p.count
	}
	if !maps.Equal(got, want) {
		t.Errorf("decoded %d pairs, want %d with the same counts", len(got), len(want))
	}
}

// Each node has one customer for a pair of rare items, so only the federation reaches the threshold.
func TestRareItemsGetNeighboursAcrossNodes(t *testing.T) {
	tier.Long.Require(t)
	const rare = maxFrequent + 1
	s := purchaseSchema(t, rare+3)
	var logs []*Log
	for node := range MinCustomers {
		sales := []sale{{customer: 1, item: rare}, {customer: 1, item: rare + 1},
			{customer: 2, item: rare + 2}, {customer: float64(max(2, node+1)), item: rare + 3}}
		for i := range 2 * maxFrequent {
			sales = append(sales, sale{customer: float64(10 + i), item: float64(1 + i/2)})
		}
		logs = append(logs, logOf(s, sales))
	}
	m := Fit(logs...)
	dense, onDevice := logs[0].Count(m), sparse.New(CountsLen(m.ids()))
	held := logs[0].holdout()
	logs[0].count(onDevice, m, logs[0].itemSets(held), held)
	for i, want := range dense {
		if onDevice.At(i) != want {
			t.Fatalf("sparse count %d is %d, want %d", i, onDevice.At(i), want)
		}
	}
	if m.weight(rare, rare+1) <= 0 || m.weight(rare+1, rare) <= 0 || m.weight(rare+2, rare+3) != 0 {
		t.Errorf("a pair of three customers has weight %v, and one of two has %v",
			m.weight(rare, rare+1), m.weight(rare+2, rare+3))
	}
}
