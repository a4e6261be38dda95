package fedavg

import (
	"context"
	"math"
	"slices"
	"strings"
	"testing"

	"choir.example/model"
)

// perNodes trains a model with two layers, named first and last, on nodes that each have the single
// input x = 1 and their own target. It returns the global model and the nodes' personal layers.
func perNodes(
	t *testing.T, s Strategy, rounds int, targets ...float32,
) (global []float32, own [][]float32) {
	t.Helper()
	n, err := model.Spec{Input: []int{1}, Layers: []model.LayerSpec{
		{Name: "first", Kind: "dense", Units: 1}, {Name: "last", Kind: "dense", Units: 1},
	}, Loss: "squared"}.Compile()
	must(t, err)
	a := line(t, Settings{})
	a.Network, a.Strategy, a.Local = n, s, model.TrainConfig{Epochs: 1, Rate: .5}
	c, err := NewClient(a)
	must(t, err)
	// The parameters are the weight and bias of the first layer, then those of the last layer.
	global, memories := []float32{1, 0, 1, 0}, make([][][]float32, len(targets))
	work := func(i int) Work {
		return Work{Global: global, Memory: memories[i], X: []float32{1}, Y: targets[i : i+1]}
	}
	for range rounds {
		sum := NewSum(a.Shape())
		for i := range targets {
			u, err := c.Update(context.Background(), work(i))
			must(t, err)
			must(t, sum.Add(u))
			memories[i] = [][]float32{slices.Clone(c.Memory()[0])}
		}
		global, err = a.Combine(global, nil, Counted{Sum: sum, Fleet: len(targets)})
		must(t, err)
	}
	for i := range targets {
		params, err := c.Personal(context.Background(), work(i), 0)
		must(t, err)
		own = append(own, slices.Clone(params))
	}
	return global, own
}

// The two nodes have the points (1, 2) and (1, 0). All weights are 1 and all biases are 0, so both
// nodes predict 1. The errors, and all gradients, are -1 on node one and 1 on node two. Each
// parameter therefore rises by 0.5 on node one and falls by 0.5 on node two. The last layer is
// personal, so it is not sent: node one keeps weight 1.5 and bias 0.5, and node two keeps 0.5 and
// -0.5. The deltas of the first layer cancel out.
//
// In the second round, node one predicts 1.5·1 + 0.5 = 2 and node two predicts 0.5 − 0.5 = 0. Both
// are correct, so nothing changes.
func TestFedPerByHand(t *testing.T) {
	for rounds := 1; rounds <= 2; rounds++ {
		global, own := perNodes(t, fedPer{FedAvg{Rate: 1}, nil, 1}, rounds, 2, 0)
		for i, want := range [][]float32{{1, 0, 1, 0}, {1, 0, 1.5, .5}, {1, 0, .5, -.5}} {
			if got := append([][]float32{global}, own...)[i]; !slices.Equal(got, want) {
				t.Errorf("after %d rounds: model %d is %v, want %v", rounds, i, got, want)
			}
		}
	}
	// If the first layer is personal, all nodes share the last one.
	global, own := perNodes(t, fedPer{FedAvg{Rate: 1}, []string{"first"}, 0}, 1, 2, 0)
	if !slices.Equal(global, []float32{1, 0, 1, 0}) ||
		!slices.Equal(own[0], []float32{1.5, .5, 1, 0}) {
		t.Errorf("%v and %v", global, own)
	}
}

// With personal layers the nodes can learn targets that contradict each other.
func TestFedPerLearnsWhatDiffers(t *testing.T) {
	_, own := perNodes(t, fedPer{FedAvg{Rate: 1}, nil, 1}, 30, 3, -2, .5)
	for i, want := range []float32{3, -2, .5} {
		p := own[i]
		if got := (p[0]+p[1])*p[2] + p[3]; math.Abs(float64(got-want)) > .01 {
			t.Errorf("node %d says %v, want %v", i, got, want)
		}
	}
}

func TestFedPerRefusesLayers(t *testing.T) {
	for _, c := range []struct {
		s    StrategySettings
		want string
	}{
		{StrategySettings{}, "0 of the 3 layers with parameters are personal; expected 1 to 2"},
		{StrategySettings{PersonalLast: 3}, "3 of the 3 layers"},
		{StrategySettings{PersonalLast: math.MaxInt32}, "3 of the 3 layers"},
		{StrategySettings{PersonalLast: 1, Personal: []string{"layers.0", "layers.1"}},
			"3 of the 3 layers"},
		{StrategySettings{Personal: []string{"head"}},
			`personal: there is no layer "head"; choose from layers.0, layers.1, layers.2`},
		{StrategySettings{PersonalLast: -1}, "personal_last is -1"},
	} {
		c.s.Name = "fedper"
		s := Settings{Architecture: model.Architecture{Name: "mlp", Hidden: []int{3, 4}}, Strategy: c.s}
		if _, err := s.Algorithm([]int{2}, 2); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%+v: %v, want %q", c.s, err, c.want)
		}
	}
}

func TestFedPerRefusesLogitAdjustment(t *testing.T) {
	s := Settings{Architecture: model.Architecture{Name: "mlp"},
		Local:    LocalSettings{LogitAdjustment: true},
		Strategy: StrategySettings{Name: "fedper", PersonalLast: 1}}
	const want = "local: logit_adjustment cannot be used with fedper, because it would stop the " +
		"personal layers from learning each node's class frequencies"
	if _, err := s.Algorithm([]int{2}, 2); err == nil || err.Error() != want {
		t.Errorf("%v, want %s", err, want)
	}
}
