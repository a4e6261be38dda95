package protect

import (
	"math"
	"slices"
	"strconv"
	"strings"
	"testing"

	"choir.example/fedavg"
	"choir.example/internal/data/samples"
	"choir.example/internal/data/schemas"
	"choir.example/internal/job/mechanism"
	"choir.example/internal/testutil/tier"
	"choir.example/model"
)

func TestPlanNamesNearestEpsilon(t *testing.T) {
	p := fedavg.Privacy{Protect: "example", Epsilon: .5, Steps: 10_000}
	_, err := Plan(p, 1000)
	if err == nil {
		t.Fatal("ten million steps keep an epsilon of .5")
	}
	words := strings.Fields(err.Error())
	p.Epsilon, _ = strconv.ParseFloat(words[len(words)-1], 64)
	if _, err := Plan(p, 1000); err != nil {
		t.Errorf("the nearest epsilon is refused: %v", err)
	}
	p.Epsilon -= .01
	if _, err := Plan(p, 1000); err == nil {
		t.Errorf("epsilon %v is nearer", p.Epsilon)
	}
}

func TestUserIsOneUnit(t *testing.T) {
	s, err := schemas.ParseSchema([]byte(`{"name":"s","unit":"order","label":"y","columns":[
		{"name":"who","kind":"id","max":9,"owner":true,"required":true},
		{"name":"x","kind":"numeric","min":0,"max":1},{"name":"y","kind":"boolean"}]}`))
	if err != nil {
		t.Fatal(err)
	}
	p := fedavg.Privacy{Protect: "example", User: "who", StatisticsNoise: 5}
	if err := CheckSchema(p, s); err != nil || CheckSchema(fedavg.Privacy{User: "x"}, s) == nil {
		t.Errorf("want only who as a column of users: %v", err)
	}
	rows := []schemas.Row{{1, .5, 0}, {2, .1, 1}}
	less := NoiseRowStats(p, s, rows, Seeded(1, "n"))
	for range 100 {
		rows = append(rows, schemas.Row{3, 1, 1})
	}
	more, moved := NoiseRowStats(p, s, rows, Seeded(1, "n")), 0.
	for i := range more.Statistics {
		moved = math.Hypot(moved, float64(more.Statistics[i]-less.Statistics[i]))
	}
	b := schemas.CollectBounded(s, nil, nil)
	maxN := math.Hypot(b.Moments.Norm, b.Shares.Norm)
	if more.Units != less.Units+1 || moved == 0 || moved > maxN {
		t.Errorf("a user adds %d units and %v, want 1 and up to %v", more.Units-less.Units, moved, maxN)
	}
}

func TestAnyNoiseGivesStatistics(t *testing.T) {
	tier.Long.Require(t)
	s, rows, _, err := samples.Shoppers()
	if err != nil {
		t.Fatal(err)
	}
	for seed := range uint64(300) {
		e := NoiseRowStats(fedavg.Privacy{StatisticsNoise: mechanism.MaxNoise}, s, rows[:seed],
			Seeded(seed, "n"))
		stats, err := schemas.NoisedStatistics(s, e.Statistics, max(e.Units, 1))
		if err != nil {
			t.Fatalf("%d rows: %v", seed, err)
		}
		x, _ := stats.Matrix(rows[:50])
		for _, v := range x {
			if !(math.Abs(float64(v)) < 34) {
				t.Fatalf("%d rows: feature %v, want less than a range over the least deviation", seed, v)
			}
		}
	}
}

// Zeros in an update would reveal which items a node lacks.
func TestUnreadRowsAreNoised(t *testing.T) {
	p, err := Plan(fedavg.Privacy{Protect: "example", Epsilon: 3}, 1)
	if err != nil {
		t.Fatal(err)
	}
	s := fedavg.Settings{Architecture: model.Architecture{Name: "text"}, Privacy: p}
	a, err := s.Algorithm([]int{2}, 3, 100)
	if err != nil {
		t.Fatal(err)
	}
	client, err := fedavg.NewClient(a)
	if err != nil {
		t.Fatal(err)
	}
	for _, rows := range []int{0, 1} {
		w := fedavg.Work{Global: a.Network.Initial(1), X: []float32{1, 2}[:2*rows], Y: make([]float32, rows)}
		NoisedStats{Units: 50}.ConfigureDPSGD(&w, a, nil, Seeded(1, "n"))
		u, err := client.Update(t.Context(), w)
		if err != nil {
			t.Fatal(err)
		}
		if at := slices.Index(u.Vectors[0], 0); at >= 0 || u.Weight != 50 {
			t.Errorf("%d rows: a zero at %d, weight %d; want none, and 50", rows, at, u.Weight)
		}
	}
}

// BenchmarkWholeStep times steps of a 2NN on 1,000 examples, with and without sampling and noise.
func BenchmarkWholeStep(b *testing.B) {
	const steps = 10
	set, err := samples.Blobs(1000, 784, 10, 1, 1)
	if err != nil {
		b.Fatal(err)
	}
	p := fedavg.Privacy{Protect: "example", Clip: 1, SampleRate: 1, Steps: steps, NoiseMultiplier: 1}
	for name, s := range map[string]fedavg.Settings{"private": {Privacy: p},
		"plain": {Local: fedavg.LocalSettings{Epochs: steps, Batch: 1000}}} {
		b.Run(name, func(b *testing.B) {
			s.Architecture = model.Architecture{Name: "mlp", Hidden: []int{200, 200}}
			a, err := s.Algorithm(set.Input, 10)
			if err != nil {
				b.Fatal(err)
			}
			client, err := fedavg.NewClient(a)
			w := fedavg.Work{Global: a.Network.Initial(1), X: set.X, Y: set.Y}
			if s.Privacy.Protects() {
				NoisedStats{Units: 1000}.ConfigureDPSGD(&w, a, nil, RandSource{})
			}
			for err == nil && b.Loop() {
				_, err = client.Update(b.Context(), w)
			}
			if err != nil {
				b.Fatal(err)
			}
			b.ReportMetric(b.Elapsed().Seconds()*1000/float64(b.N*steps), "ms/step")
		})
	}
}
