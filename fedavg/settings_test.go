package fedavg

import (
	"context"
	"fmt"
	"math"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"

	"choir.example/model"
)

// line returns an algorithm that fits a straight line: one input, one weight, one bias.
func line(t *testing.T, s Settings) *Algorithm {
	t.Helper()
	s.Architecture = model.Architecture{Name: "linear"}
	a, err := s.Algorithm([]int{1}, 1)
	if err != nil {
		t.Fatal(err)
	}
	return a
}

// work returns the Work for a node with the two points (1, 3) and (2, 5).
func work(a *Algorithm) Work {
	return Work{Global: make([]float32, a.Network.Size()), Memory: a.FirstMemory(),
		Shared: a.Shared(a.FirstState()), X: []float32{1, 2}, Y: []float32{3, 5}, Seed: 9}
}

func TestFewerBitsMakeACoarserUpdate(t *testing.T) {
	fine := line(t, Settings{Local: LocalSettings{Epochs: 5, LearningRate: .1}})
	c, err := NewClient(fine)
	must(t, err)
	u, err := c.Update(context.Background(), work(fine))
	must(t, err)
	for _, rounding := range []string{"nearest", "stochastic"} {
		coarse := line(t, Settings{Local: LocalSettings{Epochs: 5, LearningRate: .1},
			Compression: Compression{Range: 4, Bits: 8, Rounding: rounding}})
		c, err := NewClient(coarse)
		must(t, err)
		got, err := c.Update(context.Background(), work(coarse))
		must(t, err)
		for i, q := range got.Vectors[0] {
			exact, near := float64(u.Vectors[0][i])*fine.Grid.Step(), float64(q)*coarse.Grid.Step()
			if d := math.Abs(exact - near); d > coarse.Grid.Step() || q > 127 || q < -127 {
				t.Errorf("%s: coordinate %d is %v, want within %v of %v",
					rounding, i, near, coarse.Grid.Step(), exact)
			}
		}
		if slices.Max(got.Vectors[0]) == 0 {
			t.Errorf("%s: nothing was learnt", rounding)
		}
	}
}

func TestSettingsAreRefused(t *testing.T) {
	for _, c := range []struct {
		s    Settings
		want string
	}{
		{Settings{Compression: Compression{Bits: 1}}, "compression: bits is 1; expected 2 to 24"},
		{Settings{Compression: Compression{Bits: 25}}, "compression: bits is 25; expected 2 to 24"},
		{Settings{Compression: Compression{Range: -1}},
			"compression: range is -1; expected 1e-06 to 1e+06"},
		{Settings{Compression: Compression{Rounding: "up"}},
			`compression: rounding is "up"; expected nearest or stochastic`},
		{Settings{Strategy: StrategySettings{Name: "fedmagic"}},
			`strategy: name "fedmagic"; expected one of`},
		{Settings{Local: LocalSettings{LearningRate: -1}},
			"local: learning_rate is -1; expected a finite number above 0"},
		{Settings{Local: LocalSettings{LearningRate: math.Inf(1)}},
			"local: learning_rate is +Inf; expected a finite number above 0"},
		{Settings{Local: LocalSettings{Epochs: -1}}, "local: epochs is -1; expected at least 1"},
		{Settings{Local: LocalSettings{Clip: -1}},
			"local: clip is -1; expected a finite norm above 0, or 0 for no clipping"},
		{Settings{Local: LocalSettings{LogitAdjustment: true}},
			"local: logit adjustment requires the softmax loss, but the loss is squared"},
		{Settings{Strategy: StrategySettings{Mu: .1}},
			"strategy: mu applies only to fedasync, fednova, fedprox, not to fedavg"},
		{Settings{Strategy: StrategySettings{Name: "feddyn", Uniform: true}},
			"strategy: uniform applies only to"},
		{Settings{Strategy: StrategySettings{Name: "fedavg", Personal: []string{"a"}}},
			"strategy: personal applies only to fedper, not to fedavg"},
		{Settings{Strategy: StrategySettings{Name: "fedadam", PersonalLast: 1}},
			"strategy: personal_last applies only to fedper, not to fedadam"},
		{Settings{Strategy: StrategySettings{Name: "fedprox"}},
			"strategy: fedprox requires mu, a number above 0"},
		{Settings{Strategy: StrategySettings{Name: "q-fedavg"}},
			"strategy: q-fedavg requires q, a number above 0"},
		{Settings{Strategy: StrategySettings{Name: "fedprox", Mu: -1}},
			"strategy: mu is -1; expected a finite number above 0"},
		{Settings{Strategy: StrategySettings{Name: "fedprox", Mu: math.NaN()}},
			"strategy: mu is NaN; expected a finite number above 0"},
		{Settings{Strategy: StrategySettings{ServerRate: math.Inf(1)}},
			"strategy: server_rate is +Inf; expected a finite number above 0"},
		{Settings{Strategy: StrategySettings{Name: "fedavgm", Momentum: 1}},
			"strategy: momentum is 1; expected at least 0 and less than 1"},
		{Settings{Strategy: StrategySettings{Name: "fedyogi", Beta2: -.5}},
			"strategy: beta2 is -0.5; expected at least 0 and less than 1"},
		{Settings{Strategy: StrategySettings{Name: "feddf", DistilEpochs: -3}},
			"strategy: distil_epochs is -3; expected a finite number above 0"},
		{Settings{Strategy: StrategySettings{Name: "fedsgd"}, Local: LocalSettings{Epochs: 5}},
			"local: epochs is 5"},
		{Settings{Strategy: StrategySettings{Name: "fedsgd"},
			Local: LocalSettings{Optimiser: model.Optimiser{Kind: "momentum"}}}, "fedsgd takes one step"},
		{Settings{Strategy: StrategySettings{Name: "scaffold"},
			Local: LocalSettings{Optimiser: model.Optimiser{Kind: "adam"}}},
			"local: optimiser adam adapts its step size"},
		{Settings{Strategy: StrategySettings{Name: "fednova"},
			Local: LocalSettings{Optimiser: model.Optimiser{Kind: "rmsprop"}}},
			"local: optimiser rmsprop adapts its step size"},
		{Settings{Strategy: StrategySettings{Name: "scaffold"}, Privacy: Privacy{Clip: 1}},
			"privacy.clip needs updates that can be clipped, which strategy scaffold"},
		{Settings{Strategy: StrategySettings{Name: "feddyn"}, Privacy: Privacy{Clip: 1}},
			"privacy.clip needs updates that can be clipped, which strategy feddyn"},
		{Settings{Strategy: StrategySettings{Name: "fednova"}, Privacy: Privacy{Clip: 1}},
			"privacy.clip needs updates that can be clipped, which strategy fednova"},
	} {
		c.s.Architecture.Name = "linear"
		if _, err := c.s.Algorithm([]int{1}, 1); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%+v: %v, want %q", c.s, err, c.want)
		}
	}
}

// Each parameter of a strategy has the given value, or its default if none is given.
func TestDefaultsOfParameters(t *testing.T) {
	for _, c := range []struct {
		s    StrategySettings
		want Strategy
	}{
		{StrategySettings{}, FedAvg{Rate: 1}},
		{StrategySettings{Name: "fedprox", Mu: .1, ServerRate: .5, Uniform: true},
			FedProx{FedAvg{.5, true}, .1}},
		{StrategySettings{Name: "fednova"}, fedNova{FedAvg{Rate: 1}, 0}},
		{StrategySettings{Name: "fedavgm"}, fedAvgM{FedAvg{Rate: 1}, .9}},
		{StrategySettings{Name: "fedadagrad"}, fedAdagrad{FedOpt{Rate: .1, Tau: .001}}},
		{StrategySettings{Name: "fedadam"}, fedAdam{FedOpt{Rate: .01, Beta1: .9, Tau: .001}, .99}},
		{StrategySettings{Name: "fedyogi", Tau: .1, Beta1: .5, Beta2: .6},
			fedYogi{FedOpt{Rate: .01, Beta1: .5, Tau: .1}, .6}},
		{StrategySettings{Name: "feddyn"}, fedDyn{.01}},
		{StrategySettings{Name: "feddf", DistilEpochs: 7}, fedDF{FedAvg{Rate: 1}, 7, .001}},
		{StrategySettings{Name: "fedper", PersonalLast: 2}, fedPer{FedAvg{Rate: 1}, nil, 2}},
	} {
		if got, err := c.s.Strategy(); err != nil || !reflect.DeepEqual(got, c.want) {
			t.Errorf("%+v: %+v, %v, want %+v", c.s, got, err, c.want)
		}
	}
}

// Every parameter of a strategy is a field of the settings, and every field is a parameter of some
// strategy.
func TestParametersAreFields(t *testing.T) {
	fields := map[string]bool{}
	for i := range reflect.TypeFor[StrategySettings]().NumField() {
		fields[reflect.TypeFor[StrategySettings]().Field(i).Tag.Get("yaml")] = false
	}
	for name, of := range strategies {
		for parameter := range of.takes {
			if _, ok := fields[parameter]; !ok {
				t.Errorf("%s takes %s, which no file can say", name, parameter)
			}
			fields[parameter] = true
		}
	}
	delete(fields, "name")
	for _, parameter := range externalParams {
		fields[parameter] = true
	}
	for parameter, taken := range fields {
		if !taken {
			t.Errorf("nobody takes %s", parameter)
		}
	}
}

// The documentation has a line for each strategy, with its parameters and their defaults.
func TestStrategiesAreDocumented(t *testing.T) {
	b, err := os.ReadFile("../docs/reference/strategies.md")
	must(t, err)
	for name, of := range strategies {
		_, row, found := strings.Cut(string(b), "\n| `"+name+"` |")
		row, _, _ = strings.Cut(row, "\n")
		if !found {
			t.Errorf("%s has no line", name)
		}
		if name == "fedyogi" && strings.Contains(row, "as `fedadam`") {
			continue
		}
		for parameter, defaults := range of.takes {
			want := "`" + parameter + "`"
			if defaults > 0 {
				want += fmt.Sprintf(" %v", defaults)
			} else if defaults == required {
				want += " (must be given)"
			}
			if !strings.Contains(row, want) {
				t.Errorf("%s: no %s in %s", name, want, row)
			}
		}
	}
}

// These strategies reject clipping in their own Check method, so that a user-defined strategy that
// embeds one of them inherits the check.
func TestStrategiesRefuseClippingByThemselves(t *testing.T) {
	for _, s := range []checker{scaffold{}, fedNova{}, fedDyn{}} {
		if err := s.Check(&Algorithm{Clip: 1}); err == nil || s.Check(&Algorithm{}) != nil {
			t.Errorf("%T: %v", s, err)
		}
	}
}
