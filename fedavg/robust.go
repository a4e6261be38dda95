package fedavg

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"choir.example/internal/config/nearest"
	"choir.example/internal/config/setting"
)

// RobustSettings selects and configures a robust aggregation rule that replaces the mean.
type RobustSettings struct {
	Rule string `json:"rule,omitempty" yaml:"rule"` // one of Rules; default: mean
	// number of Byzantine updates to tolerate in a round or buffer
	F int `json:"f,omitempty" yaml:"f"`
	// for multi-krum: number of updates to average; default: all but f
	Select int `json:"select,omitempty" yaml:"select" usual:"all but f"`
	// for geometric-median: maximum number of iterations (100 unless set); for centred-clipping:
	// number of iterations (1 unless set)
	Iterations int `json:"iterations,omitempty" yaml:"iterations" usual:"set by the rule"`
	// for geometric-median: lower bound on distances, in parameter units; default: 1e-6
	Smoothing float64 `json:"smoothing,omitempty" yaml:"smoothing" usual:"1e-6"`
	// for centred-clipping: L2 norm to clip to; default: the median norm in each round
	Radius float64 `json:"radius,omitempty" yaml:"radius" usual:"the median in each round"`
	// for norm-bound: maximum L2 norm of an update; default: the median norm in each round
	Norm float64 `json:"norm,omitempty" yaml:"norm" usual:"the median in each round"`
	// number of updates that are averaged in each random bucket before the rule is applied;
	// default: 1
	Bucket int `json:"bucket,omitempty" yaml:"bucket"`
	// for fltrust: number of public examples that the server trains on; default: 100
	Root int `json:"root,omitempty" yaml:"root" usual:"100, or all public rows of a job"`
}

// ruleKind holds the accepted settings and the constructor of one robust aggregation rule. The
// settings are listed in one string, separated by spaces, and a trailing "!" marks a required
// setting. Using a setting that is not listed is an error.
type ruleKind struct {
	fields string
	build  func(s RobustSettings, step float64) Rule
}

// rules maps the name of each robust aggregation rule to its accepted settings and its constructor.
// Each constructor receives the spacing of the quantisation grid, so that it can convert lengths to
// grid units. The plain mean is not listed.
var rules = map[string]ruleKind{
	"median": {"f bucket",
		func(s RobustSettings, _ float64) Rule { return CoordinateMedian{s.F} }},
	"trimmed-mean": {"f! bucket", func(s RobustSettings, _ float64) Rule { return trimmedMean{s.F} }},
	"krum":         {"f! bucket", func(s RobustSettings, _ float64) Rule { return krum{s.F} }},
	"multi-krum": {"f! select bucket",
		func(s RobustSettings, _ float64) Rule { return multiKrum{s.F, s.Select} }},
	"bulyan": {"f! bucket", func(s RobustSettings, _ float64) Rule { return bulyan{s.F} }},
	"geometric-median": {"f smoothing iterations bucket", func(s RobustSettings, step float64) Rule {
		return geometricMedian{s.F, cmp.Or(s.Smoothing, 1e-6) / step, s.Iterations}
	}},
	"centred-clipping": {"f radius iterations bucket", func(s RobustSettings, step float64) Rule {
		return centredClipping{s.F, s.Radius / step, s.Iterations}
	}},
	"norm-bound": {"f norm",
		func(s RobustSettings, step float64) Rule { return normBound{s.F, s.Norm / step} }},
	"fltrust": {"root", func(RobustSettings, float64) Rule { return flTrust{} }},
}

// Rules returns the sorted names of all aggregation rules.
func Rules() []string {
	names := append(slices.Sorted(maps.Keys(rules)), "mean")
	slices.Sort(names)
	return names
}

// rule builds the configured rule for a grid with the given step size. It returns nil for the mean.
func (s RobustSettings) rule(step float64) (Rule, error) {
	name := cmp.Or(s.Rule, "mean")
	k, ok := rules[name]
	if !ok && name != "mean" {
		return nil, setting.Errorf("robust.rule", " %w", &nearest.Unknown{Word: s.Rule, Known: Rules()})
	}
	if err := s.check(name, strings.Fields(k.fields)); err != nil {
		return nil, setting.In("robust", err)
	}
	if !ok {
		return nil, nil
	}
	r := k.build(s, step)
	if s.Bucket > 1 {
		r = Bucketing{r, s.F, s.Bucket}
	}
	return r, nil
}

// check returns an error if a parameter is missing, out of range, or not one of the rule's fields.
func (s RobustSettings) check(name string, fields []string) error {
	for _, p := range []struct {
		field    string
		value    float64
		low, top float64
	}{
		{"f", float64(s.F), 1, MaxUpdates / 2},
		{"select", float64(s.Select), 1, MaxUpdates},
		{"iterations", float64(s.Iterations), 1, 10000},
		{"smoothing", s.Smoothing, 1e-12, 1e6},
		{"radius", s.Radius, 1e-12, 1e12},
		{"norm", s.Norm, 1e-12, 1e12},
		{"bucket", float64(s.Bucket), 1, MaxUpdates},
		{"root", float64(s.Root), 1, MaxExamples},
	} {
		must := slices.Contains(fields, p.field+"!")
		switch {
		case p.value == 0 && must:
			return setting.At(p.field,
				fmt.Errorf("%s requires %s, the number of Byzantine nodes to tolerate (at least 1)",
					name, p.field))
		case p.value == 0:
		case !must && !slices.Contains(fields, p.field):
			return setting.Errorf(p.field, " applies only to %s, not to %s",
				strings.Join(rulesWith(p.field), ", "), name)
		case math.IsNaN(p.value) || p.value < p.low || p.value > p.top:
			return setting.Errorf(p.field, " is %v; expected %v to %v", p.value, p.low, p.top)
		}
	}
	return nil
}

// rulesWith returns the names of the rules that accept the given setting.
func rulesWith(field string) (names []string) {
	for _, name := range slices.Sorted(maps.Keys(rules)) {
		if f := strings.Fields(rules[name].fields); slices.Contains(f, field) ||
			slices.Contains(f, field+"!") {
			names = append(names, name)
		}
	}
	return names
}

// DefaultRootExamples is the default size of the root data set that FLTrust trains on (Cao et
// al. 2021, §V-A).
const DefaultRootExamples = 100

// RootExamples returns the number of examples that the server needs to compute its trusted update.
// It returns 0 unless the rule is fltrust.
func (s RobustSettings) RootExamples() int {
	if s.Rule != "fltrust" {
		return 0
	}
	return cmp.Or(s.Root, DefaultRootExamples)
}

// A minUpdatesFunc returns the number of updates that a rule needs to tolerate f Byzantine nodes.
type minUpdatesFunc func(f int) int

func majority(f int) int           { return 2*f + 1 }
func twicePlusThree(f int) int     { return 2*f + 3 }
func fourTimesPlusThree(f int) int { return 4*f + 3 }

// checkMinUpdates returns an error if there are fewer updates than the rule needs. The error
// suggests values that would work.
func checkMinUpdates(rule string, f, updates int, needs minUpdatesFunc) error {
	want := needs(f)
	if updates >= want {
		return nil
	}
	near := f
	for near > 0 && needs(near) > updates {
		near--
	}
	if near == 0 {
		return setting.At("f",
			fmt.Errorf("%s with f = %d needs %d updates but gets only %d, which is too few for any f",
				rule, f, want, updates))
	}
	return setting.At("f",
		fmt.Errorf("%s with f = %d needs %d updates but gets only %d; set f to at most %d, or use "+
			"%d updates",
			rule, f, want, updates, near, want))
}
