package protect

import (
	"cmp"
	"math"
	"slices"
	"strings"
	"testing"

	"choir.example/fedavg"
	"choir.example/internal/job/mechanism"
	"choir.example/model"
	"choir.example/privacy/dp"
)

// sharing returns the settings of a linear model with shared noise.
func sharing() fedavg.Settings {
	return fedavg.Settings{Architecture: model.Architecture{Name: "logistic"},
		Privacy: fedavg.Privacy{Protect: "example", Updates: "masked", Noise: "shared", HideAmong: 5,
			Epsilon: 3, Delta: 1e-5, Clip: .5, SampleRate: 1, Steps: 1, NoiseMultiplier: 4,
			StatisticsNoise: 5}}
}

// site is a node whose model is all zeros. Each of its rows has the label 1.
type site struct {
	t *testing.T
	*fedavg.Algorithm
	grid mechanism.Grid
}

func newSite(t *testing.T, s fedavg.Settings, inputs int) site {
	a, err := s.Algorithm([]int{inputs}, 1)
	if err != nil {
		t.Fatal(err)
	}
	grid, _ := mechanism.SharedGrid(s.Privacy, a.Size())
	return site{t, a, grid}
}

func (s site) update(seed uint64, units int64, x []float32) *fedavg.Update {
	w := fedavg.Work{Global: make([]float32, s.Size()), Round: 1, X: x,
		Y: slices.Repeat([]float32{1}, len(x)/s.Network.Inputs())}
	NoisedStats{Units: units}.ConfigureDPSGD(&w, s.Algorithm, nil, Seeded(seed, "node"))
	client, err := fedavg.NewClient(s.Algorithm)
	if err != nil {
		s.t.Fatal(err)
	}
	u, err := client.Update(s.t.Context(), w)
	if err == nil {
		err = u.Check(s.Shape())
	}
	if err != nil {
		s.t.Fatal(err)
	}
	return u
}

// Of the t = hide_among + c survivors, the c colluders add no noise. The nodes have different
// weights.
func TestGuardHonestSurvivorsBringWholeNoise(t *testing.T) {
	s := newSite(t, sharing(), 20_000)
	sum := fedavg.NewSum(s.Shape())
	for node := range uint64(s.Privacy.HideAmong) {
		if err := sum.Add(s.update(node, 1+100*int64(node), nil)); err != nil {
			t.Fatal(err)
		}
	}
	var squares float64
	for _, v := range sum.Vectors[0] {
		squares += float64(v * v)
	}
	sigma := s.Privacy.NoiseMultiplier * float64(s.grid.Clip)
	// The estimate has a standard error of 1 %.
	if got := squares / float64(s.Size()) / (sigma * sigma); got < .97 || got > 1.03 {
		t.Errorf("the sum has %.3f of the variance that is paid for", got)
	}
	if got := float64(5 * s.grid.Deviation * s.grid.Deviation); got < sigma*sigma {
		t.Errorf("five shares have the variance %v, want at least %v", got, sigma*sigma)
	}
}

func TestGuardSharedNoiseRefusesTwoSteps(t *testing.T) {
	s := sharing()
	s.Privacy.Steps = 2
	_, planned := Plan(s.Privacy, 1)
	_, built := s.Algorithm([]int{3}, 1)
	for _, err := range []error{planned, built, Of(s.Privacy).Check(nil)} {
		if err == nil || !strings.Contains(err.Error(), "could cancel the noise") {
			t.Errorf("two steps: %v", err)
		}
	}
}

// With the same random seed, the update for any rows equals the update for no rows plus the rows'
// rounded sum. So nothing that depends on the rows happens after the noise is added, even where the
// sum is clamped.
func TestGuardNothingRoundsAfterSharedNoise(t *testing.T) {
	s := newSite(t, sharing(), 3)
	noise := s.update(1, 100, nil)
	for _, rows := range []int{1, 20_000} {
		u := s.update(1, 100, slices.Repeat([]float32{3, 0, 0}, rows))
		var moved float64
		for i, q := range u.Vectors[0] {
			d := int64(q - noise.Vectors[0][i])
			moved = math.Hypot(moved, float64(d))
			if i == 0 && rows > 1 && d != -s.grid.Sum ||
				(i == 1 || i == 2) && d != 0 {
				t.Errorf("%d rows move coordinate %d by %d", rows, i, d)
			}
		}
		if clip := float64(s.grid.Clip); rows == 1 && (moved > clip || moved < .98*clip) {
			t.Errorf("one row moves the sum by %v steps, want just below %v", moved, clip)
		}
		if u.Weight != 100 || u.Cut != (fedavg.Cut{}) || len(u.Scalars) > 0 {
			t.Errorf("%d rows show beside the vector: %+v", rows, u)
		}
	}
	coded := sharing()
	coded.Compression.Bits = 8
	if _, err := coded.Algorithm([]int{3}, 1); err == nil {
		t.Error("a codec may round after the noise")
	}
}

func TestServerDividesByNoisedCounts(t *testing.T) {
	settings := sharing()
	settings.Privacy.SampleRate, settings.Local.LearningRate = .25, 3
	s := newSite(t, settings, 1)
	sum, clip := fedavg.NewSum(s.Shape()), int32(s.grid.Clip)
	err := cmp.Or(sum.Add(&fedavg.Update{Vectors: [][]int32{{5 * clip, 0}}, Weight: 10}),
		sum.Add(&fedavg.Update{Vectors: [][]int32{{15 * clip, -clip}}, Weight: 30}))
	next, combined := s.Combine([]float32{1, 0}, nil, fedavg.Counted{Sum: sum, Round: 1})
	// The sums are 20 and -1 times the clip norm of 0.5, divided by a quarter of 40 rows, at a
	// learning rate of 3.
	if want := []float32{-2, .15}; cmp.Or(err, combined) != nil || !slices.Equal(next, want) {
		t.Errorf("%v, want %v; error %v", next, want, cmp.Or(err, combined))
	}
}

func TestLargeNodeScalesItsSumBeforeTheNoise(t *testing.T) {
	s, row := newSite(t, sharing(), 1), []float32{3}
	noise := s.update(1, 1, nil).Vectors[0][0]
	whole, half := s.update(1, mechanism.MaxSampled, row), s.update(1, 2*mechanism.MaxSampled, row)
	a, b := whole.Vectors[0][0]-noise, half.Vectors[0][0]-noise
	if half.Weight != whole.Weight || a == 0 || max(a-2*b, 2*b-a) > 1 {
		t.Errorf("weights %d and %d move the sum by %d and %d", whole.Weight, half.Weight, a, b)
	}
}

func TestSharedGridHasRoom(t *testing.T) {
	p := sharing().Privacy
	for _, p.NoiseMultiplier = range []float64{mechanism.MinNoise, 9, mechanism.MaxNoise} {
		for _, p.HideAmong = range []int{2, 63} {
			for _, parameters := range []int{1, 2177, 250_000} {
				g, err := mechanism.SharedGrid(p, parameters)
				if err != nil || g.Sum+g.Noise != fedavg.MaxQ || g.Sum < g.Noise || g.Deviation < 25 {
					t.Errorf("%+v, %d parameters: %+v, error %v", p, parameters, g, err)
				}
			}
		}
	}
	p.HideAmong = 2
	if _, err := mechanism.SharedGrid(p, 1e7); err == nil {
		t.Error("rounding takes most of the clip, and is not refused")
	}
}

func TestSharedNoiseRefusals(t *testing.T) {
	for want, change := range map[string]func(*fedavg.Settings){
		"requires updates: masked": func(s *fedavg.Settings) {
			s.Privacy.Updates, s.Privacy.HideAmong = "", 0
		},
		"unless you set protect: example": func(s *fedavg.Settings) {
			s.Privacy = fedavg.Privacy{Updates: "masked", Noise: "shared"}
		},
		"strategy scaffold does not": func(s *fedavg.Settings) { s.Strategy.Name = "scaffold" },
		"strategy fednova does not":  func(s *fedavg.Settings) { s.Strategy.Name = "fednova" },
		"remove strategy.uniform":    func(s *fedavg.Settings) { s.Strategy.Uniform = true },
		"local.optimiser needs":      func(s *fedavg.Settings) { s.Local.Optimiser.Kind = "adam" },
		"local.clip needs":           func(s *fedavg.Settings) { s.Local.Clip = 1 },
	} {
		s := sharing()
		change(&s)
		if _, err := s.Algorithm([]int{3}, 1); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
}

func TestPlanOfSharedNoise(t *testing.T) {
	p, err := Plan(fedavg.Privacy{Protect: "example", Epsilon: 1, Updates: "masked", Noise: "shared",
		HideAmong: 5}, 100)
	if err != nil || p.Steps != 1 || p.SampleRate != .2 {
		t.Fatalf("%+v, error %v", p, err)
	}
	entry, round, budget := dp.Charges(p)
	if !entry.Add(round.Times(100)).Within(budget) || entry.Add(round.Times(101)).Within(budget) {
		t.Error("the budget does not pay for exactly 100 rounds")
	}
	if got := Of(p).Caveat("j"); !strings.Contains(got, "epsilon 1 at") ||
		!strings.Contains(got, "5 honest nodes, and epsilon 2.3") {
		t.Error(got)
	}
}
