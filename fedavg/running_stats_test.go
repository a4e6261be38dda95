package fedavg

import (
	"context"
	"math"
	"slices"
	"strings"
	"testing"

	"choir.example/model"
)

// arriving is a fake trainer whose training ends at fixed parameters. It delivers them two at a
// time.
type arriving struct {
	params   []float32
	examples int
}

func (arriving) Loss(context.Context) (float64, error) { return 1, nil }

func (a arriving) Train(_ context.Context, _ LocalConfig, take func(int, []float32)) (int, int, error) {
	take(0, a.params[:2])
	take(2, a.params[2:])
	return a.examples, a.examples, nil
}

// withRunning returns settings for a model with four parameters: a weight, a running mean, a
// running variance and another weight.
func withRunning() Settings {
	return Settings{Running: []model.Range{{From: 1, To: 3}}, Architecture: model.Architecture{
		Layers: []model.LayerSpec{{Kind: "external", Units: 2, Dim: 4}}, Loss: "softmax"}}
}

func threeRounds(s Settings, spend bool, nodes ...arriving) ([]float32, error) {
	a, err := s.Algorithm([]int{1}, 2)
	if err != nil {
		return nil, err
	}
	global, state := []float32{0, 0, 1, 0}, a.FirstState()
	for range 3 {
		counted := Counted{Sum: NewSum(a.Shape()), Fleet: len(nodes)}
		for i, node := range nodes {
			c, _ := NewClient(a)
			u, err := c.Update(context.Background(), Work{Global: slices.Clone(global),
				Shared: a.Shared(state), Trainer: node, Spend: spend})
			if err == nil {
				err = counted.Sum.Add(u)
			}
			if err != nil {
				return nil, err
			}
			counted.Each = append(counted.Each, Named{string(rune('a' + i)), u})
		}
		if global, err = a.Combine(global, state, counted); err != nil {
			return nil, err
		}
	}
	return global, nil
}

// The nodes have the weights 1, 1 and 2, so the weighted mean of 1, 2 and 6 is 3.75. The unweighted
// mean is 3.
func TestRunningStatisticsAreAveragedPlainly(t *testing.T) {
	nodes := []arriving{{[]float32{1, -100, .001, 2}, 1}, {[]float32{2, -200, .002, 1}, 1},
		{[]float32{3, -600, .006, 1}, 2}}
	var without []arriving
	for _, n := range nodes {
		without = append(without, arriving{[]float32{n.params[0], 0, 1, n.params[3]}, n.examples})
	}
	for _, c := range []struct {
		strategy StrategySettings
		grid     Compression
		rule     string
		want     float64
	}{
		{strategy: StrategySettings{Name: "fedavgm"}, want: 3.75},
		{strategy: StrategySettings{Name: "fedadam"}, want: 3.75},
		{strategy: StrategySettings{Name: "fednova"}, want: 3.75},
		{strategy: StrategySettings{Name: "scaffold", ServerRate: 1.5}, want: 3.75},
		{strategy: StrategySettings{Name: "feddyn"}, want: 3},
		{strategy: StrategySettings{Name: "q-fedavg", Q: 1}, want: 3},
		{grid: Compression{Bits: 2, Range: .1, Sparse: true}, want: 3.75},
		{rule: "median", want: 2},
	} {
		for _, spend := range []bool{false, true} {
			s := withRunning()
			s.Strategy, s.Compression, s.Robust.Rule = c.strategy, c.grid, c.rule
			got, err := threeRounds(s, spend, nodes...)
			if err != nil || float64(got[1]) != -100*c.want ||
				math.Abs(float64(got[2])-c.want/1000) > 1e-7 {
				t.Fatalf("%+v: %v, %v", c, got, err)
			}
			s.Running = nil
			want, err := threeRounds(s, spend, without...)
			if err != nil || got[0] != want[0] || got[3] != want[3] {
				t.Errorf("%+v: weights in %v, want those in %v: %v", c, got, want, err)
			}
		}
	}
}

func TestBadRunningStatistics(t *testing.T) {
	for want, change := range map[string]func(*Settings){
		"{-1 3}":       func(s *Settings) { s.Running[0].From = -1 },
		"{1 5}":        func(s *Settings) { s.Running[0].To = 5 },
		"{1 0}":        func(s *Settings) { s.Running[0].To = 0 },
		"ascending":    func(s *Settings) { s.Running = append(s.Running, s.Running...) },
		"privacy.clip": func(s *Settings) { s.Privacy.Clip = 1 },
		"rounds":       func(s *Settings) { s.Strategy.Name = "fedbuff" },
		"an external trainer": func(s *Settings) {
			s.Architecture = model.Architecture{Name: "logistic"}
		},
		"scale": func(*Settings) {},
	} {
		s := withRunning()
		change(&s)
		_, err := threeRounds(s, true, arriving{[]float32{0, 0, 1e7, 0}, 1})
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
}
