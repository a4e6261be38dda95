package simulatecmd

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"choir.example/cmd/choir/internal/experimentfile"
	"choir.example/cmd/choir/internal/workflow/sweep"
	"choir.example/fedavg"
	"choir.example/internal/config/setting"
	"choir.example/internal/usererr"
)

// gridFlags holds the flags that select the experiments, parameter values and seeds of a sweep.
type gridFlags struct {
	Experiments []string `arg:"" name:"experiment" help:"Built-in experiments (see choir simulate list; * is a wildcard) or YAML files." placeholder:"NAME|FILE"`
	Set         []string `help:"Override a setting in every run, as in choir simulate run." placeholder:"PATH=VALUE" sep:"none"`
	Grid        []string `help:"Try each of these values, in combination with the values of every other --grid." placeholder:"PATH=V1,V2,…" sep:"none"`
	List        []string `help:"Try one combination of settings. Repeat the flag for more combinations. Each combination is run with all values of --grid." placeholder:"PATH=V,PATH=V" sep:"none"`
	Seeds       string   `help:"Seeds for each combination, such as 0-2 or 0,7,9. Default: the experiment's seeds." placeholder:"LIST"`
}

// setups expands the flags into the sweep's setups. A setup is one experiment with one combination
// of settings. The order is the same on every machine. Use sources[i] to trace an error in
// setups[i] to a flag or a line of a file.
//
// A built-in strategy ignores the flags that configure an external one, so a baseline runs once
// however many values those flags have.
func (f *gridFlags) setups() (setups []sweep.Setup, sources []*experimentfile.Source, _ error) {
	experiments, err := experimentfile.MatchNames(f.Experiments)
	if err != nil {
		return nil, nil, err
	}
	combinations, err := f.combinations()
	if err != nil {
		return nil, nil, err
	}
	seeds, err := parseSeeds(f.Seeds)
	if err != nil {
		return nil, nil, err
	}
	hasExternal := false
	baselines := map[string]bool{} // setups that ignore the flags for an external strategy
	for _, name := range experiments {
		for _, c := range combinations {
			source, common := f.source(name, c), f.source(name, c)
			common.Overrides = slices.DeleteFunc(common.Overrides,
				experimentfile.Override.NeedsExternalStrategy)
			x, err := common.Read()
			switch id := fmt.Sprintf("%#v", *common); {
			case err != nil || len(common.Overrides) == len(source.Overrides):
			case x.Strategy.Name == experimentfile.ExternalStrategy:
				hasExternal = true
				x, err = source.Read()
			case baselines[id]:
				continue
			default:
				baselines[id], source, c = true, common, c.forBuiltinStrategy()
			}
			if err != nil {
				return nil, nil, err
			}
			if f.triesStrategies() {
				setStrategyDefaults(&x.Strategy)
			}
			if seeds != nil {
				x.Seeds = seeds
			}
			setups = append(setups, sweep.Setup{Experiment: x, Label: c.label})
			sources = append(sources, source)
			if len(setups) > sweep.MaxCells {
				// The sweep already has too many runs, so stop expanding it. sweep.Run reports the
				// error.
				return setups, sources, nil
			}
		}
	}
	if len(baselines) > 0 && !hasExternal {
		return nil, nil, usererr.Usage("strategy.command, strategy.dir and strategy.settings apply "+
			"only to an external strategy, but are set only for built-in ones",
			"add --grid strategy.name=external,fedavg, or remove the flags that set them")
	}
	return setups, sources, nil
}

// source returns an experiment's source, with the --set flags and a combination's overrides.
func (f *gridFlags) source(name string, c combination) *experimentfile.Source {
	source := experimentfile.Flags{Experiment: name, Set: f.Set}.Source()
	source.Overrides = append(source.Overrides, c.overrides...)
	return source
}

func (f *gridFlags) triesStrategies() bool {
	return slices.ContainsFunc(f.Grid,
		func(g string) bool { return strings.HasPrefix(g, "strategy.name=") })
}

// setStrategyDefaults gives default values to the required parameters of the fedprox and q-fedavg
// strategies. A sweep that compares several strategies needs these defaults, because it cannot set
// a parameter for only one strategy. The report's labels show the values used.
func setStrategyDefaults(s *fedavg.StrategySettings) {
	switch s.Name {
	case "fedprox":
		if !setting.IsExplicitZero(s.Mu) {
			s.Mu = cmp.Or(s.Mu, .01)
		}
	case "q-fedavg":
		if !setting.IsExplicitZero(s.Q) {
			s.Q = cmp.Or(s.Q, .1)
		}
	}
}

// listExamples maps the keys that decide which other keys of their section apply to an example.
var listExamples = map[string]string{
	"strategy.name": "--list strategy.name=fedavg,strategy.personal_last=null " +
		"--list strategy.name=fedper,strategy.personal_last=1",
	"partition.kind": "--list partition.kind=iid,partition.alpha=null " +
		"--list partition.kind=dirichlet,partition.alpha=0.5",
}

// listHint returns the hint for a setting that may suit only some values of a --grid flag, or "".
func listHint(source *experimentfile.Source, err error) string {
	bad, ok := errors.AsType[*setting.Error](err)
	for _, o := range source.Overrides {
		key, _, _ := strings.Cut(o.Text, "=")
		section, _, _ := strings.Cut(key, ".")
		if ok && o.Flag == "--grid" && listExamples[key] != "" && bad.Path != key &&
			strings.HasPrefix(bad.Path, section+".") {
			return "to give each " + section + " its own settings, replace --grid with flags such as " +
				listExamples[key]
		}
	}
	return ""
}

// combination is a set of overrides that are applied to the same run.
type combination struct {
	overrides []experimentfile.Override
	label     string
}

// combinations returns the Cartesian product of the --list flags and the --grid values. If neither
// flag is given, it returns one combination with no overrides.
func (f *gridFlags) combinations() ([]combination, error) {
	all := []combination{{}}
	if len(f.List) > 0 {
		all = nil
	}
	for _, l := range f.List {
		var c combination
		for _, a := range splitValues(l) {
			if !strings.Contains(a, "=") {
				return nil, usererr.Usage(fmt.Sprintf("invalid --list %.80q; expected PATH=VALUE,PATH=VALUE",
					l),
					"enclose a value that contains commas in [ ] or quotes")
			}
			c = c.with(experimentfile.Override{Flag: "--list", Text: a})
		}
		all = append(all, c)
	}
	for _, g := range f.Grid {
		key, values, ok := strings.Cut(g, "=")
		if !ok || key == "" || values == "" {
			return nil, usererr.Usage(fmt.Sprintf("invalid --grid %.80q; expected PATH=VALUE,VALUE", g),
				"for example, --grid local.learning_rate=0.1,0.05")
		}
		var more []combination
		for _, c := range all {
			for _, v := range splitValues(values) {
				o := experimentfile.Override{Flag: "--grid", Text: key + "=" + v}
				more = append(more, c.with(o))
			}
		}
		if all = more; len(all) > sweep.MaxCells {
			return nil, usererr.Usage(
				fmt.Sprintf("the grid has more than %d combinations", sweep.MaxCells),
				"use fewer values")
		}
	}
	for _, c := range all {
		if err := c.checkKeys(); err != nil {
			return nil, err
		}
	}
	return all, nil
}

// checkKeys rejects a combination that sets a key twice, because only the last value would apply.
func (c combination) checkKeys() error {
	flags := map[string]string{} // maps each key to the flag that set it
	for _, o := range c.overrides {
		key, _, _ := strings.Cut(o.Text, "=")
		if key = strings.TrimSpace(key); flags[key] != "" {
			return usererr.Usage(fmt.Sprintf("%s and %s both set %s", flags[key], o.Flag, key),
				fmt.Sprintf("list all values of the setting in one flag: --grid %s=V1,V2", key))
		}
		flags[key] = o.Flag
	}
	return nil
}

// with returns a copy of the combination with one more override.
func (c combination) with(more experimentfile.Override) combination {
	key, value, _ := strings.Cut(more.Text, "=")
	name := key[strings.LastIndexByte(key, '.')+1:]
	label := strings.TrimSpace(c.label + " " + name + "=" + value)
	return combination{append(slices.Clone(c.overrides), more), label}
}

// forBuiltinStrategy returns the combination without the overrides for an external strategy.
func (c combination) forBuiltinStrategy() (rest combination) {
	for _, o := range c.overrides {
		if !o.NeedsExternalStrategy() {
			rest = rest.with(o)
		}
	}
	return rest
}

// splitValues splits text at the commas that are outside brackets, braces and quotes.
func splitValues(text string) (out []string) {
	depth, from := 0, 0
	var quote rune
	for i, r := range text {
		switch {
		case quote != 0:
			if r == quote {
				quote = 0
			}
		case r == '"' || r == '\'':
			quote = r
		case r == '[' || r == '{':
			depth++
		case r == ']' || r == '}':
			depth--
		case r == ',' && depth == 0:
			out, from = append(out, text[from:i]), i+1
		}
	}
	return append(out, text[from:])
}

// maxSeeds is the maximum number of seeds in a sweep.
const maxSeeds = 10_000

// parseSeeds parses a list of numbers and ranges such as 0-2,7. It returns nil if text is empty.
func parseSeeds(text string) (seeds []uint64, err error) {
	if text == "" {
		return nil, nil
	}
	for part := range strings.SplitSeq(text, ",") {
		low, high, isRange := strings.Cut(strings.TrimSpace(part), "-")
		from, err1 := strconv.ParseUint(low, 10, 64)
		to := from
		var err2 error
		if isRange {
			to, err2 = strconv.ParseUint(high, 10, 64)
		}
		if err1 != nil || err2 != nil || to < from || to-from >= maxSeeds ||
			uint64(len(seeds))+to-from >= maxSeeds {
			return nil, usererr.Usage(fmt.Sprintf("invalid --seeds %.60q; expected numbers and ranges, "+
				"with at most %d seeds in total", text, maxSeeds),
				"for example, --seeds 0-2 or --seeds 0,7,9")
		}
		for s := from; ; s++ {
			seeds = append(seeds, s)
			if s == to {
				break
			}
		}
	}
	return seeds, nil
}
