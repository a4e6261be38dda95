package fedavg

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"reflect"
	"slices"
	"strings"

	"choir.example/internal/config/nearest"
	"choir.example/internal/config/setting"
)

// StrategySettings name a strategy and its parameters. A parameter that is absent or zero has the
// strategy's usual value. One that the strategy does not take is an error. The table strategies
// says which strategy takes which parameters.
type StrategySettings struct {
	// one of Strategies; usually fedavg
	Name string `json:"name,omitempty" yaml:"name"`
	// learning rate of the server, above 0
	ServerRate float64 `json:"server_rate,omitempty" yaml:"server_rate" usual:"the strategy's"`
	// give every node the same weight, instead of its number of examples
	Uniform bool `json:"uniform,omitempty" yaml:"uniform"`
	// μ, the weight of the proximal term that holds nodes close to the global model, above 0
	Mu float64 `json:"mu,omitempty" yaml:"mu"`
	// for fedavgm: the server's momentum β, in (0, 1)
	Momentum float64 `json:"momentum,omitempty" yaml:"momentum" usual:"the strategy's"`
	// for fedadam and fedyogi: decay of the first moment, in (0, 1)
	Beta1 float64 `json:"beta1,omitempty" yaml:"beta1" usual:"the strategy's"`
	// for fedadam and fedyogi: decay of the second moment, in (0, 1)
	Beta2 float64 `json:"beta2,omitempty" yaml:"beta2" usual:"the strategy's"`
	// for fedadagrad, fedadam and fedyogi: τ, added to the root of the second moment, above 0
	Tau float64 `json:"tau,omitempty" yaml:"tau" usual:"the strategy's"`
	// for feddyn: α of the dynamic regulariser, above 0
	Alpha float64 `json:"alpha,omitempty" yaml:"alpha" usual:"the strategy's"`
	// for q-fedavg: the fairness exponent, above 0; a larger one favours nodes with a high loss
	Q float64 `json:"q,omitempty" yaml:"q"`

	// for fedbuff: number of updates in a step of the server, above 0
	Buffer int `json:"buffer,omitempty" yaml:"buffer" usual:"the strategy's"`
	// for fedasync: share of an arriving model in the next one, above 0 and at most 1
	Mixing float64 `json:"mixing,omitempty" yaml:"mixing" usual:"the strategy's"`
	// for fedasync: how old updates are discounted: polynomial, hinge or constant; usually polynomial
	Staleness Staleness `json:"staleness,omitempty" yaml:"staleness"`

	// for fedper: names of the layers that stay on the nodes
	Personal []string `json:"personal,omitempty" yaml:"personal"`
	// for fedper: number of last layers with parameters that stay on the nodes
	PersonalLast int `json:"personal_last,omitempty" yaml:"personal_last"`

	// for feddf: passes over the public inputs, above 0
	DistilEpochs int `json:"distil_epochs,omitempty" yaml:"distil_epochs" usual:"the strategy's"`
	// for feddf: learning rate of the distillation, above 0
	DistilRate float64 `json:"distil_rate,omitempty" yaml:"distil_rate" usual:"the strategy's"`
}

// paramDefaults maps the parameters of a strategy to their usual values.
type paramDefaults map[string]float64

// Instead of a usual value: a required parameter must be given, an optional one may be absent.
const (
	optional = 0
	required = -1
)

// strategies is the table of strategies by name: the parameters that each takes, and how it is made
// from them.
var strategies = map[string]struct {
	takes paramDefaults
	build func(s StrategySettings) Strategy
}{
	"fedavg": {paramDefaults{"server_rate": 1, "uniform": optional},
		func(s StrategySettings) Strategy { return s.fedavg() }},
	"fedsgd": {paramDefaults{"server_rate": 1, "uniform": optional},
		func(s StrategySettings) Strategy { return FedSGD{s.fedavg()} }},
	"fedprox": {paramDefaults{"server_rate": 1, "uniform": optional, "mu": required},
		func(s StrategySettings) Strategy { return FedProx{s.fedavg(), s.Mu} }},
	"scaffold": {paramDefaults{"server_rate": 1, "uniform": optional},
		func(s StrategySettings) Strategy { return Scaffold{s.fedavg()} }},
	"fednova": {paramDefaults{"server_rate": 1, "uniform": optional, "mu": optional},
		func(s StrategySettings) Strategy { return FedNova{s.fedavg(), s.Mu} }},
	"fedavgm": {paramDefaults{"server_rate": 1, "uniform": optional, "momentum": .9},
		func(s StrategySettings) Strategy { return FedAvgM{s.fedavg(), s.Momentum} }},
	"fedadagrad": {adaptiveParams(.1, optional),
		func(s StrategySettings) Strategy { return FedAdagrad{s.fedopt()} }},
	"fedadam": {adaptiveParams(.01, .99),
		func(s StrategySettings) Strategy { return FedAdam{s.fedopt(), s.Beta2} }},
	"fedyogi": {adaptiveParams(.01, .99),
		func(s StrategySettings) Strategy { return FedYogi{s.fedopt(), s.Beta2} }},
	"feddyn": {paramDefaults{"alpha": .01},
		func(s StrategySettings) Strategy { return FedDyn{s.Alpha} }},
	"q-fedavg": {paramDefaults{"q": required},
		func(s StrategySettings) Strategy { return QFedAvg{s.Q} }},
	"fedper": {paramDefaults{"server_rate": 1, "uniform": optional, "personal": optional,
		"personal_last": optional}, func(s StrategySettings) Strategy {
		return FedPer{s.fedavg(), s.Personal, s.PersonalLast}
	}},
	"fedbuff": {paramDefaults{"server_rate": 1, "buffer": 10},
		func(s StrategySettings) Strategy { return FedBuff{s.ServerRate, s.Buffer} }},
	"fedasync": {paramDefaults{"mixing": .6, "mu": optional, "staleness": optional},
		func(s StrategySettings) Strategy {
			return FedAsync{s.Mixing, s.Mu, s.Staleness}
		}},
	"feddf": {paramDefaults{"uniform": optional, "distil_epochs": 5, "distil_rate": .001},
		func(s StrategySettings) Strategy {
			return FedDF{FedAvg{1, s.Uniform}, s.DistilEpochs, s.DistilRate}
		}},
}

// adaptiveParams returns the parameters of the adaptive strategies. Adagrad has no beta1 and beta2,
// as it forgets nothing.
func adaptiveParams(rate, beta2 float64) paramDefaults {
	t := paramDefaults{"server_rate": rate, "uniform": optional, "tau": .001}
	if beta2 != optional {
		t["beta1"], t["beta2"] = .9, beta2
	}
	return t
}

// fedavg is the part that most strategies embed.
func (s StrategySettings) fedavg() FedAvg { return FedAvg{s.ServerRate, s.Uniform} }

func (s StrategySettings) fedopt() FedOpt { return FedOpt{s.ServerRate, s.Uniform, s.Beta1, s.Tau} }

// paramsBelowOne lists the parameters that must be below 1. The others have no upper bound.
var paramsBelowOne = map[string]bool{"momentum": true, "beta1": true, "beta2": true}

// Strategies are the names of all strategies, in order.
func Strategies() []string { return slices.Sorted(maps.Keys(strategies)) }

// Strategy returns the strategy that the settings name.
func (s StrategySettings) Strategy() (Strategy, error) {
	name := cmp.Or(s.Name, "fedavg")
	of, ok := strategies[name]
	if !ok {
		return nil, setting.Errorf("strategy.name", " %w",
			&nearest.Unknown{Word: s.Name, Known: Strategies()})
	}
	fields := reflect.ValueOf(&s).Elem()
	for i := range fields.NumField() {
		parameter := fields.Type().Field(i).Tag.Get("yaml")
		if parameter == "name" {
			continue
		}
		if err := of.takes.resolve(name, parameter, fields.Field(i)); err != nil {
			return nil, setting.In("strategy", err)
		}
	}
	return of.build(s), nil
}

// resolve checks one parameter, and sets it to its usual value if it is absent.
func (t paramDefaults) resolve(strategy, parameter string, v reflect.Value) error {
	defaults, taken := t[parameter]
	switch {
	case v.IsZero() && defaults == required:
		return setting.At(parameter, fmt.Errorf("%s needs %s, above 0", strategy, parameter))
	case !taken && !v.IsZero():
		return setting.Errorf(parameter, " is for %s, not for %s",
			strings.Join(strategiesWith(parameter), ", "), strategy)
	case v.CanFloat():
		if v.IsZero() {
			v.SetFloat(defaults)
		}
		return checkRange(parameter, v.Float(), v.IsZero())
	case v.CanInt():
		if v.IsZero() {
			v.SetInt(int64(defaults))
		}
		return checkRange(parameter, float64(v.Int()), v.IsZero())
	}
	return nil
}

// checkRange returns an error if a given number is out of range.
func checkRange(parameter string, x float64, absent bool) error {
	switch {
	case absent || x > 0 && x < 1:
		return nil
	case paramsBelowOne[parameter]:
		return setting.Errorf(parameter, " is %v, want above 0 and below 1", x)
	case !(x > 0) || math.IsInf(x, 1):
		return setting.Errorf(parameter, " is %v, want a finite number above 0", x)
	}
	return nil
}

// strategiesWith returns the strategies that take a parameter.
func strategiesWith(parameter string) []string {
	var names []string
	for _, name := range Strategies() {
		if _, ok := strategies[name].takes[parameter]; ok {
			names = append(names, name)
		}
	}
	return names
}
