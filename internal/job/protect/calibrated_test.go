package protect

import (
	"math"
	"testing"

	"choir.example/fedavg"
	"choir.example/internal/data/schemas"
	"choir.example/internal/job/mechanism"
	"choir.example/privacy/dp"
)

func planned(t *testing.T, p fedavg.Privacy) fedavg.Privacy {
	t.Helper()
	p, err := Plan(p, 20)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

func TestCalibratedClippingIsTheDefaultAndCostsNothing(t *testing.T) {
	usual := planned(t, fedavg.Privacy{Protect: "example", Epsilon: 3})
	named := planned(t, fedavg.Privacy{Protect: "example", Epsilon: 3, Clip: 1})
	if !mechanism.Calibrates(usual) || mechanism.Calibrates(named) ||
		planned(t, usual) != usual || planned(t, named) != named {
		t.Errorf("planned %+v, and with a clip %+v", usual, named)
	}
	entry, round := dp.Prices(usual)
	if plainEntry, plainRound := dp.Prices(named); entry != plainEntry || round != plainRound {
		t.Error("the prices differ")
	}
}

// At rate 0.5 and noise 2, 25 steps move a parameter by 5/divisor, so the divisor should be 100.
func TestSmallNodesTakeShorterSteps(t *testing.T) {
	plain := fedavg.Privacy{Protect: "example", Clip: 1, SampleRate: .5, NoiseMultiplier: 2,
		Steps: 25}
	calibrated := plain
	calibrated.Clipping = mechanism.CalibratedClipping
	for units, want := range map[int64]float64{20: 40, 150: 100, 1000: 500} {
		e := NoisedStats{Units: units}
		if got := e.expectedBatchSize(calibrated, .5); math.Abs(got-want) > 1e-9 ||
			e.expectedBatchSize(plain, .5) != float64(units)/2 {
			t.Errorf("%d units: divisor %v, want %v; plain %v", units, got, want,
				e.expectedBatchSize(plain, .5))
		}
	}
}

// With two columns, five nodes and noise 10, a count has a standard deviation of
// √2 · 10 · √(5/0.2), or 71.
func TestNoiseRulesNoAnswerOut(t *testing.T) {
	s, err := schemas.ParseSchema([]byte(`{"name":"s","unit":"row","label":"y","columns":[
		{"name":"x","kind":"boolean"},{"name":"y","kind":"boolean"}]}`))
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		clipping  string
		yes, want int64
	}{{"calibrated", -30, 70}, {"calibrated", 300, 300}, {"calibrated", 1010, 929}, {"", -30, 0}} {
		sum := &fedavg.Sum{Scalars: make([]int64, s.StatLen()), Weight: 1000, Count: 5}
		sum.Scalars[s.StatLen()-1] = c.yes * mechanism.StatisticsGrid
		p := fedavg.Privacy{Protect: "example", Clip: 1, StatisticsNoise: 10, Clipping: c.clipping}
		stats, err := Of(p).Statistics(s, sum)
		if err != nil {
			t.Fatal(err)
		}
		if got := 1000 * stats.LabelShares()[1]; math.Abs(got-float64(c.want)) > 1e-6 {
			t.Errorf("%+v: %v rows with yes", c, got)
		}
	}
}
