package sweep

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"path"
	"slices"
	"strconv"
	"strings"

	"choir.example/cmd/choir/internal/experimentfile"
	"choir.example/fedavg"
	"choir.example/internal/usererr"
	"choir.example/simulate"
)

// Flags name the experiments, values and seeds of a sweep.
type Flags struct {
	Experiments []string `arg:"" name:"experiment" help:"Names that choir simulate list shows, where * matches any letters, or YAML files." placeholder:"NAME|FILE"`
	Set         []string `help:"Set a value in all cells, as in choir simulate run." placeholder:"PATH=VALUE" sep:"none"`
	Grid        []string `help:"Try each of these values, combined with the values of every other --grid." placeholder:"PATH=V1,V2,…" sep:"none"`
	List        []string `help:"Try these values together. Each --list is one combination, for the whole grid." placeholder:"PATH=V,PATH=V" sep:"none"`
	Seeds       string   `help:"Seeds for each combination, such as 0-2 or 0,7,9. Default: the experiment's seeds." placeholder:"LIST"`
}

// Cell is one run of a sweep.
type Cell struct {
	Experiment simulate.Experiment    // with one seed
	settings   [sha256.Size]byte      // digest of the experiment and the fidelity
	dir        string                 // name of its directory in the sweep's
	from       *experimentfile.Source // shared by all seeds
	inputs     map[string]string      // digests, if FindRuns has computed them
}

// maxCells is the largest sweep. More cells are probably a mistake.
const maxCells = 100_000

// Cells lists all runs of the sweep, on every machine in the same order.
func (f *Flags) Cells(fidelity simulate.Fidelity) (all []Cell, err error) {
	experiments, err := MatchNames(f.Experiments)
	if err != nil {
		return nil, err
	}
	combinations, err := f.combinations()
	if err != nil {
		return nil, err
	}
	seeds, err := parseSeeds(f.Seeds)
	if err != nil {
		return nil, err
	}
	seen := map[[sha256.Size]byte]bool{}
	for _, name := range experiments {
		for _, combination := range combinations {
			from := experimentfile.Flags{Experiment: name, Set: f.Set}.Source()
			from.Overrides = append(from.Overrides, combination.changes...)
			x, err := from.Read()
			if err != nil {
				return nil, err
			}
			if f.triesStrategies() {
				setStrategyDefaults(&x.Strategy)
			}
			for _, seed := range seedsOf(&x, seeds) {
				c, err := newCell(x, seed, fidelity, combination.text)
				if err != nil {
					return nil, err
				}
				c.from = from
				if seen[c.settings] {
					return nil, usererr.Usage(fmt.Sprintf("the sweep has %s %s with seed %d twice", x.Name,
						combination.text, seed),
						"remove the value or the seed that is given twice, or a flag that overrides another")
				}
				seen[c.settings] = true
				if all = append(all, c); len(all) > maxCells {
					return nil, usererr.Usage(fmt.Sprintf("the sweep has more than %d cells", maxCells),
						"use fewer values")
				}
			}
		}
	}
	return all, nil
}

func (f *Flags) triesStrategies() bool {
	return slices.ContainsFunc(f.Grid,
		func(g string) bool { return strings.HasPrefix(g, "strategy.name=") })
}

// setStrategyDefaults sets the parameters that have no default, because a grid of strategies cannot set them
// for one strategy alone. The report's labels show the values.
func setStrategyDefaults(s *fedavg.StrategySettings) {
	switch s.Name {
	case "fedprox":
		s.Mu = cmp.Or(s.Mu, .01)
	case "q-fedavg":
		s.Q = cmp.Or(s.Q, .1)
	}
}

// seedsOf returns the seeds from the command line, or the experiment's.
func seedsOf(x *simulate.Experiment, asked []uint64) []uint64 {
	switch {
	case asked != nil:
		return asked
	case len(x.Seeds) > 0:
		return x.Seeds
	}
	return []uint64{0}
}

// newCell makes a cell. The name of its directory has the experiment, the values and the seed, and
// a digest of all settings.
func newCell(
	x simulate.Experiment, seed uint64, fidelity simulate.Fidelity, values string,
) (Cell, error) {
	x.Seeds = []uint64{seed}
	text, err := experimentText(withoutPersonal(x), fidelity)
	if err != nil {
		return Cell{}, err
	}
	sum := sha256.Sum256(text)
	name := sanitizeName(strings.TrimSpace(x.Name + " " + values))
	if len(name) > 80 {
		name = name[:80]
	}
	return Cell{Experiment: x, settings: sum,
		dir: fmt.Sprintf("%s_seed-%d_%s", name, seed, hex.EncodeToString(sum[:4]))}, nil
}

// sanitizeName replaces characters that are special in file systems and shells.
func sanitizeName(s string) string {
	return strings.Map(func(r rune) rune {
		switch {
		case r >= 'a' && r <= 'z', r >= 'A' && r <= 'Z', r >= '0' && r <= '9', r == '.', r == '-',
			r == '_':
			return r
		case r == '=':
			return '-'
		}
		return '_'
	}, s)
}

// MatchNames replaces patterns by the built-in experiments that match.
func MatchNames(given []string) (names []string, err error) {
	for _, e := range given {
		if !strings.ContainsAny(e, "*?[") {
			names = append(names, e)
			continue
		}
		before := len(names)
		for _, name := range experimentfile.BuiltinNames() {
			if ok, err := path.Match(e, name); err != nil {
				return nil, usererr.Usage(fmt.Sprintf("%q: %v", e, err), "")
			} else if ok {
				names = append(names, name)
			}
		}
		if len(names) == before {
			return nil, usererr.Usage(fmt.Sprintf("no experiment is called %q", e),
				"choir simulate list shows their names")
		}
	}
	return names, nil
}

// combination is a set of values that are tried together.
type combination struct {
	changes []experimentfile.Override
	text    string
}

// combinations combines each --list with the whole grid. Without either there is one combination
// without changes.
func (f *Flags) combinations() ([]combination, error) {
	all := []combination{{}}
	if len(f.List) > 0 {
		all = nil
	}
	for _, l := range f.List {
		var c combination
		for _, a := range splitValues(l) {
			if !strings.Contains(a, "=") {
				return nil, usererr.Usage(fmt.Sprintf("--list %.80q, want PATH=VALUE,PATH=VALUE", l),
					"put a value with commas into [ ] or quotes")
			}
			c = c.with(experimentfile.Override{Flag: "--list", Text: a})
		}
		all = append(all, c)
	}
	for _, g := range f.Grid {
		key, values, ok := strings.Cut(g, "=")
		if !ok || key == "" || values == "" {
			return nil, usererr.Usage(fmt.Sprintf("--grid %.80q, want PATH=VALUE,VALUE", g),
				"such as --grid local.learning_rate=0.1,0.05")
		}
		var more []combination
		for _, c := range all {
			for _, v := range splitValues(values) {
				more = append(more, c.with(experimentfile.Override{Flag: "--grid", Text: key + "=" + v}))
			}
		}
		if all = more; len(all) > maxCells {
			return nil, usererr.Usage(fmt.Sprintf("the grid has more than %d combinations", maxCells),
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

// checkKeys refuses a combination that sets a key twice, because only the last value would count.
func (c combination) checkKeys() error {
	flags := map[string]string{} // by key
	for _, change := range c.changes {
		key, _, _ := strings.Cut(change.Text, "=")
		if key = strings.TrimSpace(key); flags[key] != "" {
			return usererr.Usage(fmt.Sprintf("%s and %s both set %s", flags[key], change.Flag, key),
				fmt.Sprintf("give all its values in one flag: --grid %s=V1,V2", key))
		}
		flags[key] = change.Flag
	}
	return nil
}

// with returns the combination with one more change.
func (c combination) with(more experimentfile.Override) combination {
	key, value, _ := strings.Cut(more.Text, "=")
	text := strings.TrimSpace(c.text + " " + key[strings.LastIndexByte(key, '.')+1:] + "=" + value)
	return combination{append(slices.Clone(c.changes), more), text}
}

// splitValues splits at commas outside brackets, braces and quotes.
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

// maxSeeds is the largest number of seeds in a sweep.
const maxSeeds = 10_000

// parseSeeds reads numbers and ranges such as 0-2,7. It returns nil for an empty text.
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
			return nil, usererr.Usage(fmt.Sprintf("--seeds %.60q, want numbers and ranges, at most %d seeds in all", text, maxSeeds), "such as --seeds 0-2 or --seeds 0,7,9")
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
