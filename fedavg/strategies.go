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

// StrategySettings selects a strategy and sets its parameters. A parameter that is absent or zero
// uses the strategy's default. Setting a parameter that the strategy does not accept is an error.
// See docs/reference/strategies.md for the parameters of each strategy.
type StrategySettings struct {
	// one of Strategies, or external in an experiment; default: fedavg
	Name string `json:"name,omitempty" yaml:"name"`
	// server learning rate, above 0
	ServerRate float64 `json:"server_rate,omitempty" yaml:"server_rate" usual:"set by the strategy"`
	// weight all nodes equally instead of by their number of examples
	Uniform bool `json:"uniform,omitempty" yaml:"uniform"`
	// μ, at least 0: weight of the proximal term, which keeps nodes close to the global model
	Mu float64 `json:"mu,omitempty" yaml:"mu" usual:"unset"`
	// for fedavgm: the server's momentum β, in [0, 1)
	Momentum float64 `json:"momentum,omitempty" yaml:"momentum" usual:"set by the strategy" zero:"valid"`
	// for fedadam and fedyogi: decay of the first moment, in [0, 1)
	Beta1 float64 `json:"beta1,omitempty" yaml:"beta1" usual:"set by the strategy" zero:"valid"`
	// for fedadam and fedyogi: decay of the second moment, in [0, 1)
	Beta2 float64 `json:"beta2,omitempty" yaml:"beta2" usual:"set by the strategy" zero:"valid"`
	// for fedadagrad, fedadam and fedyogi: τ, above 0, which is added to the square root of the
	// second moment
	Tau float64 `json:"tau,omitempty" yaml:"tau" usual:"set by the strategy"`
	// for feddyn: weight α of the dynamic regulariser, above 0
	Alpha float64 `json:"alpha,omitempty" yaml:"alpha" usual:"set by the strategy"`
	// for q-fedavg: the fairness exponent, at least 0; larger values favour nodes with a high loss
	Q float64 `json:"q,omitempty" yaml:"q" usual:"unset"`

	// for fedbuff: number of updates per server step, above 0
	Buffer int `json:"buffer,omitempty" yaml:"buffer" usual:"set by the strategy"`
	// for fedasync: weight of an arriving model when it is mixed into the global model, above 0 and
	// at most 1
	Mixing float64 `json:"mixing,omitempty" yaml:"mixing" usual:"set by the strategy"`
	// for fedasync: function that discounts stale updates (polynomial, hinge or constant); default:
	// polynomial
	Staleness Staleness `json:"staleness,omitempty" yaml:"staleness"`

	// for fedper: names of the layers that stay on the nodes
	Personal []string `json:"personal,omitempty" yaml:"personal"`
	// for fedper: number of final layers that stay on the nodes, counting only layers with
	// parameters
	PersonalLast int `json:"personal_last,omitempty" yaml:"personal_last"`

	// for feddf: number of passes over the public inputs, above 0
	DistilEpochs int `json:"distil_epochs,omitempty" yaml:"distil_epochs" usual:"set by the strategy"`
	// for feddf: learning rate of the distillation, above 0
	DistilRate float64 `json:"distil_rate,omitempty" yaml:"distil_rate" usual:"set by the strategy"`

	// for external: the program that selects nodes and aggregates their updates, and its arguments;
	// see docs/how-to/strategy.md
	Command []string `json:"command,omitempty" yaml:"command"`
	// for external: working directory of the command; default: that of the experiment file
	Dir string `json:"dir,omitempty" yaml:"dir"`
	// for external: named strings, numbers and booleans that are passed to the program
	Settings map[string]any `json:"settings,omitempty" yaml:"settings"`
}

// paramDefaults maps the parameters of a strategy to their default values.
type paramDefaults map[string]float64

// Markers in paramDefaults for parameters without a default value. A required parameter must be
// set, and an optional one may be absent.
const (
	optional = 0
	required = -1
)

// strategies maps each strategy's name to the parameters that it accepts and to its constructor.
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
		func(s StrategySettings) Strategy { return scaffold{s.fedavg()} }},
	"fednova": {paramDefaults{"server_rate": 1, "uniform": optional, "mu": optional},
		func(s StrategySettings) Strategy { return fedNova{s.fedavg(), s.Mu} }},
	"fedavgm": {paramDefaults{"server_rate": 1, "uniform": optional, "momentum": .9},
		func(s StrategySettings) Strategy { return fedAvgM{s.fedavg(), s.Momentum} }},
	"fedadagrad": {adaptiveParams(.1, optional),
		func(s StrategySettings) Strategy { return fedAdagrad{s.fedopt()} }},
	"fedadam": {adaptiveParams(.01, .99),
		func(s StrategySettings) Strategy { return fedAdam{s.fedopt(), s.Beta2} }},
	"fedyogi": {adaptiveParams(.01, .99),
		func(s StrategySettings) Strategy { return fedYogi{s.fedopt(), s.Beta2} }},
	"feddyn": {paramDefaults{"alpha": .01},
		func(s StrategySettings) Strategy { return fedDyn{s.Alpha} }},
	"q-fedavg": {paramDefaults{"q": required},
		func(s StrategySettings) Strategy { return qFedAvg{s.Q} }},
	"fedper": {paramDefaults{"server_rate": 1, "uniform": optional, "personal": optional,
		"personal_last": optional}, func(s StrategySettings) Strategy {
		return fedPer{s.fedavg(), s.Personal, s.PersonalLast}
	}},
	"fedbuff": {paramDefaults{"server_rate": 1, "buffer": 10},
		func(s StrategySettings) Strategy { return FedBuff{s.ServerRate, s.Buffer} }},
	"fedasync": {paramDefaults{"mixing": .6, "mu": optional, "staleness": optional},
		func(s StrategySettings) Strategy {
			return fedAsync{s.Mixing, s.Mu, s.Staleness}
		}},
	"feddf": {paramDefaults{"uniform": optional, "distil_epochs": 5, "distil_rate": .001},
		func(s StrategySettings) Strategy {
			return fedDF{FedAvg{1, s.Uniform}, s.DistilEpochs, s.DistilRate}
		}},
}

// externalStrategy names the strategy whose server side is a user's program. It is not among the
// built-in strategies: package simulate supplies it, and everything else rejects it.
const externalStrategy = "external"

var externalParams = []string{"command", "dir", "settings"}

// adaptiveParams returns the default parameters of FedAdam, FedYogi and FedAdagrad. FedAdagrad uses
// no moving averages, so it passes the constant `optional` as beta2. The result then omits beta1
// and beta2.
func adaptiveParams(rate, beta2 float64) paramDefaults {
	t := paramDefaults{"server_rate": rate, "uniform": optional, "tau": .001}
	if beta2 != optional {
		t["beta1"], t["beta2"] = .9, beta2
	}
	return t
}

// Unweighted returns the settings with Uniform set, if the strategy has that parameter. The other
// built-in strategies never weight a node by its number of examples.
func (s StrategySettings) Unweighted() StrategySettings {
	if _, ok := strategies[cmp.Or(s.Name, "fedavg")].takes["uniform"]; ok {
		s.Uniform = true
	}
	return s
}

// fedavg returns the FedAvg value that most strategies embed.
func (s StrategySettings) fedavg() FedAvg { return FedAvg{s.ServerRate, s.Uniform} }

func (s StrategySettings) fedopt() FedOpt { return FedOpt{s.ServerRate, s.Uniform, s.Beta1, s.Tau} }

// paramsBelowOne lists the parameters that must be below 1. The others have no upper bound.
var paramsBelowOne = map[string]bool{"momentum": true, "beta1": true, "beta2": true}

// Strategies returns the sorted names of all built-in strategies.
func Strategies() []string { return slices.Sorted(maps.Keys(strategies)) }

// Strategy validates the settings and returns the strategy that they select.
func (s StrategySettings) Strategy() (Strategy, error) {
	name := cmp.Or(s.Name, "fedavg")
	if name == externalStrategy {
		return nil, setting.Errorf("strategy.name", " is external, which works only in choir simulate "+
			"run and sweep: a deployed coordinator never runs a job's code; choose a built-in strategy")
	}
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

// resolve validates one parameter, and sets it to its default if it is absent.
func (t paramDefaults) resolve(strategy, parameter string, v reflect.Value) error {
	defaults, taken := t[parameter]
	switch {
	case (parameter == "mu" || parameter == "q") && setting.IsExplicitZero(v.Float()),
		taken && paramsBelowOne[parameter] && v.Float() == setting.Negligible:
		v.SetZero()
	case v.IsZero() && defaults == required:
		return setting.At(parameter, fmt.Errorf("%s requires %s, a number above 0", strategy, parameter))
	case !taken && !v.IsZero():
		return setting.Errorf(parameter, " applies only to %s, not to %s",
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

// checkRange returns an error if a parameter is set and out of range.
func checkRange(parameter string, x float64, absent bool) error {
	switch {
	case absent || x > 0 && x < 1:
		return nil
	case paramsBelowOne[parameter]:
		return setting.Errorf(parameter, " is %v; expected at least 0 and less than 1", x)
	case !(x > 0) || math.IsInf(x, 1):
		return setting.Errorf(parameter, " is %v; expected a finite number above 0", x)
	}
	return nil
}

// strategiesWith returns the names of the strategies that accept the given parameter.
func strategiesWith(parameter string) []string {
	if slices.Contains(externalParams, parameter) {
		return []string{externalStrategy}
	}
	var names []string
	for _, name := range Strategies() {
		if _, ok := strategies[name].takes[parameter]; ok {
			names = append(names, name)
		}
	}
	return names
}
