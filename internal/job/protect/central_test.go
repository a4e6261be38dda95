package protect

import (
	"math"
	"slices"
	"strings"
	"testing"

	"choir.example/fedavg"
	"choir.example/internal/data/schemas"
	"choir.example/internal/job/mechanism"
	"choir.example/model"
	"choir.example/privacy/dp"
)

// The values are from Google's dp-accounting 0.7.0: calibrate_dp_mechanism, rounded up, and then
// RdpAccountant and PLDAccountant, for a GaussianDpEvent that is composed once per contribution.
func TestCentralEpsilonMatchesDPAccounting(t *testing.T) {
	for _, c := range []struct {
		epsilon, delta       float64
		contributions        int
		multiplier, rdp, pld float64
	}{
		{8, 1e-5, 1, .638, 7.9950431, 7.4329},
		{3, 1e-5, 1, 1.494, 2.9982138, 2.7659},
		{8, 1e-6, 5, 1.542, 7.9959853, 7.5029},
		{1, 1e-5, 20, 18.092, .9999704, .9149},
	} {
		p, err := Plan(fedavg.Privacy{Protect: "node", Epsilon: c.epsilon, Delta: c.delta,
			Contributions: c.contributions}, 100)
		entry, round := dp.Prices(p)
		rdp := entry.Add(round.Times(int64(c.contributions))).Epsilon(c.delta)
		pld, _ := dp.PLD(c.delta, dp.Event{Multiplier: c.multiplier, Rate: 1, Steps: c.contributions})
		if err != nil || p.NoiseMultiplier != c.multiplier || math.Abs(rdp-c.rdp) > 1e-6 ||
			math.Abs(pld-c.pld) > 1e-3 {
			t.Errorf("%+v: got %v, %v, %v, %v", c, p.NoiseMultiplier, rdp, pld, err)
		}
	}
}

// centralAlgorithm returns a logistic model, or counts, of the given size at epsilon 8.
func centralAlgorithm(t testing.TB, size int, counts bool) *fedavg.Algorithm {
	p, _ := Plan(fedavg.Privacy{Protect: "node", Epsilon: 8}, 1)
	s := fedavg.Settings{Population: "devices", Privacy: p,
		Architecture: model.Architecture{Name: "logistic"}}
	a, err := s.Algorithm([]int{size}, 1)
	if counts {
		s.Architecture.Name, s.Recommend = "next-item", model.RecommendCounts
		a, err = s.Algorithm([]int{2}, size, size)
	}
	if err != nil {
		t.Fatal(err)
	}
	return a
}

func TestCentralNoiseIsSecretAndHasAFixedDivisor(t *testing.T) {
	a, last := centralAlgorithm(t, 4000, false), []float32(nil)
	for _, updates := range []int64{3, 50, 50} {
		sum := fedavg.NewSum(a.Shape())
		sum.Count, sum.Weight, sum.Cut = updates, updates, fedavg.Cut{Updates: 1, Coordinates: 1}
		sum = NoiseSum(a, sum, 1, 20, RandSource{})
		next, err := a.Combine(make([]float32, a.Size()), nil, fedavg.Counted{Sum: sum, Round: 1})
		norm := 0.0
		for _, v := range next {
			norm = math.Hypot(norm, float64(v))
		}
		// The tolerance is six standard errors.
		ratio := norm / math.Sqrt(float64(len(next))) / (.638 * a.Clip / 20)
		if err != nil || math.Abs(ratio-1) > .07 || slices.Equal(next, last) || sum.Cut.Updates != 0 {
			t.Errorf("%d updates: %v times the noise, %+v, %v", updates, ratio, sum.Cut, err)
		}
		last = next
	}
}

func TestCentralUpdatesAreClippedAndChecked(t *testing.T) {
	for _, a := range []*fedavg.Algorithm{centralAlgorithm(t, 2, false), centralAlgorithm(t, 99, true)} {
		client, _ := fedavg.NewClient(a)
		u, err := client.Update(t.Context(), fedavg.Work{Global: make([]float32, a.Network.Size()),
			X: []float32{90, 30, 90, 30}, Y: []float32{1, 1}, Round: 1})
		if err != nil {
			t.Fatal(err)
		}
		shape := a.ShapeIn(1)
		if u.Check(shape) != nil || Zeros(shape).Check(shape) != nil ||
			shape.ClipSquared != mechanism.ClipSteps*mechanism.ClipSteps {
			t.Errorf("%+v does not suit %+v", u, shape)
		}
		if v := u.Vectors[0]; !a.Counts(1) && math.Abs(float64(v[0])/float64(v[1])-3) > .001 {
			t.Errorf("clipping changed the direction to %v", v)
		}
		heavy := u.Clone()
		heavy.Weight++
		u.Vectors[0][1] += 20
		if u.Check(shape) == nil || heavy.Check(shape) == nil {
			t.Errorf("a longer or heavier update passes: %+v", u)
		}
	}
}

func TestEmptyDevicesDoNotBiasStatistics(t *testing.T) {
	s, err := schemas.ParseSchema([]byte(`{"name":"v","unit":"row","label":"y","columns":[
		{"name":"x","kind":"numeric","max":10},{"name":"y","kind":"boolean"}]}`))
	if err != nil {
		t.Fatal(err)
	}
	a, shape := centralAlgorithm(t, 1, false), StatisticsShape(s)
	sum := fedavg.NewSum(shape)
	for i := range 4000 {
		u := DeviceStatistics(s, slices.Repeat([]schemas.Row{{2, 0}, {8, 1}}, i%3))
		if u.Check(shape) != nil || sum.Add(u) != nil {
			t.Fatalf("invalid update %+v", u)
		}
	}
	stats, err := Of(a.Privacy).Statistics(s, NoiseSum(a, sum, 0, 4000, Seeded(1, "leader")))
	if err != nil {
		t.Fatal(err)
	}
	if x, _ := stats.Matrix([]schemas.Row{{8, 0}}); math.Abs(float64(x[0])-1) > .02 {
		t.Errorf("8 is %v deviations above the mean, want 1", x[0])
	}
}

func TestFleetWarnings(t *testing.T) {
	small := centralAlgorithm(t, 100, false)
	for want, got := range map[string][]string{
		"need 2000 devices": FleetWarnings(small, 20, 100, 1999, 1),
		"enrol about 3900":  FleetWarnings(small, 20, 100, 3899, FleetMargin(30)),
	} {
		if len(got) != 1 || !strings.Contains(got[0], want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	if got := FleetWarnings(small, 20, 100, 2000, 1); got != nil {
		t.Error(got)
	}
}

func TestCheckNoise(t *testing.T) {
	small := centralAlgorithm(t, 100, false)
	for want, err := range map[string]error{
		"about 319 devices":  CheckNoise(centralAlgorithm(t, 61, true), 48),
		"about 7 devices":    CheckNoise(small, 5),
		"about 1168 devices": CheckNoise(centralAlgorithm(t, 3660, true), 500),
	} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	if err := CheckNoise(small, 100); err != nil {
		t.Error(err)
	}
}

func BenchmarkNoiseCounts(b *testing.B) {
	a := centralAlgorithm(b, 3660, true)
	for b.Loop() {
		NoiseSum(a, fedavg.NewSum(a.ShapeIn(1)), 1, 0, RandSource{})
	}
}
