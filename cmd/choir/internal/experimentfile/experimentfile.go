// Package experimentfile reads the experiments that choir simulate runs, either built-in or from a
// YAML file, and applies the --set flags. Source.Read returns an experiment, and Loader loads its
// data.
package experimentfile

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"choir.example/cmd/choir/internal/rowsfile"
	"choir.example/internal/config/nearest"
	"choir.example/internal/config/setting"
	"choir.example/internal/config/yamlfile"
	"choir.example/internal/usererr"
	"choir.example/simulate"
)

// Flags are the command-line arguments that select an experiment and override its values.
type Flags struct {
	Experiment string   `arg:"" help:"A built-in experiment (see choir simulate list) or a YAML file." placeholder:"NAME|FILE"`
	Set        []string `help:"Override a value in the experiment, such as local.epochs=2. The value null removes a setting. Can be repeated." placeholder:"PATH=VALUE" sep:"none"`
}

// Source returns the selected experiment and its overrides as a Source.
func (f Flags) Source() *Source {
	e := &Source{name: f.Experiment}
	for _, text := range f.Set {
		e.Overrides = append(e.Overrides, Override{"--set", text})
	}
	return e
}

// Read reads the experiment and applies the overrides.
func (f Flags) Read() (simulate.Experiment, error) { return f.Source().Read() }

// Explain annotates an error about the selected experiment with the flag or file line that caused
// it.
func (f Flags) Explain(err error) error { return f.Source().Explain(err) }

// Source is a built-in experiment or an experiment file, with overrides from the command line.
type Source struct {
	name      string
	Overrides []Override // in the order in which they are applied
}

// Override is an experiment setting that is given on the command line.
type Override struct {
	Flag string // such as --set
	Text string // path=value
}

func (c Override) key() string {
	key, _, _ := strings.Cut(c.Text, "=")
	return strings.TrimSpace(key)
}

// omits reports whether the override is a --set flag for a whole section that leaves out the
// setting at `path`. The override's key must be `path` or one of its parent sections.
func (c Override) omits(path string) bool {
	_, value, _ := strings.Cut(c.Text, "=")
	return c.Flag == "--set" && c.key() != path &&
		!strings.Contains(value, path[strings.LastIndex(path, ".")+1:])
}

func (c Override) removesLiars() bool { return c.Text == "fleet.liars.nodes=0" }

func (c Override) String() string { return fmt.Sprintf("%s %.80s", c.Flag, c.Text) }

// overrides reports whether the command line overrides the setting with the given key.
func (e *Source) overrides(key string) bool {
	return slices.ContainsFunc(e.Overrides, func(c Override) bool { return c.key() == key })
}

// Read reads the experiment and applies the overrides. It removes settings that conflict with an
// override.
func (e *Source) Read() (x simulate.Experiment, err error) {
	if b, ok := simulate.BuiltinNamed(e.name); ok {
		x = b.Experiment
		if b.FollowsData && e.overridden().Data.AreRows() {
			x = e.withoutSettings(x)
		}
		if e.overrides("data.path") {
			// The command line names a data file, so drop the built-in experiment's settings for
			// generating synthetic data.
			x.Data = x.Data.At("")
		}
	} else if x, err = ReadFile(e.name); err != nil {
		return x, err
	}
	if e.overrides("cohort.share") {
		x.Cohort.Nodes = 0
	}
	if e.overrides("cohort.nodes") {
		x.Cohort.Share = 0
	}
	if s := e.overridden().Fleet.Liars.Share; s != 0 || setting.IsExplicitZero(s) {
		x.Fleet.Liars.Nodes = 0
	}
	if slices.ContainsFunc(e.Overrides, Override.removesLiars) {
		x.Fleet.Liars.Share = setting.ExplicitZero()
	}
	if e.overrides("local.steps") {
		x.Local.Epochs = 0
	}
	if e.overrides("local.epochs") {
		x.Local.Steps = 0
	}
	if name := e.overridden().Strategy.Name; x.Strategy.Name == ExternalStrategy &&
		name != "" && name != ExternalStrategy {
		x.Strategy.Command, x.Strategy.Dir, x.Strategy.Settings = nil, "", nil
	}
	for _, c := range e.Overrides {
		if err := yamlfile.Set(c.Flag, c.Text, &x); err != nil {
			return x, err
		}
	}
	if x.Strategy.Name != "fedprox" && x.Strategy.Mu == 0 {
		x.Strategy.Mu = 0 // only for fedprox is setting.ExplicitZero part of a run's identity
	}
	if x.Strategy.Name != "q-fedavg" && x.Strategy.Q == 0 {
		x.Strategy.Q = 0
	}
	if l := &x.Fleet.Liars; l.Share == 0 && (l.Nodes != 0 || l.Attack == "") {
		l.Share = 0 // likewise, only where it switches an attack off
	}
	for _, c := range e.Overrides {
		if err := yamlfile.CheckZeros(c.Flag, c.Text, &x); err != nil {
			return x, err
		}
	}
	if err := e.checkNoneLost(); err != nil {
		return x, err
	}
	return x, MakeAbsolute(&x)
}

// overridden returns an experiment that has only the values of the overrides.
func (e *Source) overridden() *simulate.Experiment {
	var x simulate.Experiment
	for _, c := range e.Overrides {
		// An invalid override is ignored here. Source.Read reports it later.
		_ = yamlfile.Set(c.Flag, c.Text, &x)
	}
	return &x
}

// withoutSettings discards a built-in experiment's settings, so that the defaults apply. It is used
// when the user runs the experiment on their own data.
func (e *Source) withoutSettings(x simulate.Experiment) simulate.Experiment {
	x = simulate.Experiment{Name: x.Name, Source: "the default settings of a job"}
	if !slices.ContainsFunc(e.Overrides, func(c Override) bool {
		return strings.HasPrefix(c.key(), "partition") && c.key() != "partition.nodes"
	}) {
		x.Partition.Kind = "auto"
	}
	return x
}

// ReadFile reads an experiment file. Relative paths in the file are resolved against the file's
// directory.
func ReadFile(path string) (x simulate.Experiment, err error) {
	if err := yamlfile.Read(path, &x); err != nil {
		if errors.Is(err, fs.ErrNotExist) && !strings.ContainsAny(path, "./") {
			return x, UnknownName(path)
		}
		return x, usererr.FileError("experiment", err)
	}
	if x.Name == "" {
		x.Name = strings.TrimSuffix(filepath.Base(path), filepath.Ext(path))
	}
	for _, p := range paths(&x) {
		*p = yamlfile.Beside(path, *p)
	}
	return x, nil
}

// paths returns pointers to the non-empty file and directory paths in an experiment.
func paths(x *simulate.Experiment) (all []*string) {
	if len(x.Trainer.Command) > 0 {
		x.Trainer.Dir = cmp.Or(x.Trainer.Dir, ".")
	}
	if len(x.Strategy.Command) > 0 {
		x.Strategy.Dir = cmp.Or(x.Strategy.Dir, ".")
	}
	for _, p := range []*string{&x.Data.Path, &x.Data.Test, &x.Data.Schema, &x.Architecture.Model,
		&x.Trainer.Dir, &x.Trainer.Socket, &x.Trainer.Files, &x.Strategy.Dir} {
		if *p != "" {
			all = append(all, p)
		}
	}
	return all
}

// MakeAbsolute makes the experiment's paths absolute, so that the experiment file saved with a run
// works from any directory.
func MakeAbsolute(x *simulate.Experiment) (err error) {
	for _, p := range paths(x) {
		if *p, err = filepath.Abs(*p); err != nil {
			return err
		}
	}
	return nil
}

// BuiltinNames lists the built-in experiments.
func BuiltinNames() (names []string) {
	for _, b := range simulate.Builtins() {
		names = append(names, b.Name)
	}
	return names
}

// MatchNames expands glob patterns to the names of the matching built-in experiments. Other names
// are returned unchanged.
func MatchNames(patterns []string) (names []string, err error) {
	for _, e := range patterns {
		if !strings.ContainsAny(e, "*?[") {
			names = append(names, e)
			continue
		}
		before := len(names)
		for _, name := range BuiltinNames() {
			if ok, err := path.Match(e, name); err != nil {
				return nil, usererr.Usage(fmt.Sprintf("%q: %v", e, err), "")
			} else if ok {
				names = append(names, name)
			}
		}
		if len(names) == before {
			return nil, usererr.Usage(fmt.Sprintf("no experiment matches %q", e),
				"list the built-in experiments with choir simulate list")
		}
	}
	return names, nil
}

// UnknownName returns the error for a name that is not a built-in experiment.
func UnknownName(name string) error {
	return usererr.WithHint(fmt.Errorf("unknown experiment %.60q", name), suggest(name))
}

// suggest returns the hint for an unknown experiment name. The hint suggests the closest built-in
// name. If no name is close, it gives the command that lists the built-in experiments, because
// there are too many to show.
func suggest(name string) string {
	if best := nearest.Word(name, BuiltinNames()); best != "" {
		return usererr.DidYouMean(best)
	}
	return "list the built-in experiments with choir simulate list"
}

// Explain annotates an error about the experiment with the flag or file line that caused it. For a
// misspelt name, it adds a suggestion.
func (e *Source) Explain(err error) error {
	var unknown *nearest.Unknown
	if errors.As(err, &unknown) && !errors.As(err, new(*usererr.Hinted)) {
		// The error already lists all valid names, so suggest only the closest one.
		if best := nearest.Word(unknown.Word, unknown.Known); best != "" {
			err = usererr.WithHint(err, usererr.DidYouMean(best))
		}
	}
	var settingErr *setting.Error
	if !errors.As(err, &settingErr) {
		return err
	}
	if hint := rowsfile.Hint(err); hint != "" && !errors.As(err, new(*usererr.Hinted)) {
		err = usererr.WithHint(err, withSetFlags(hint))
	}
	_, builtin := simulate.BuiltinNamed(e.name)
	switch c := e.lastOverride(settingErr.Path); {
	case c != nil && c.omits(settingErr.Path):
		return usererr.WithHint(fmt.Errorf("%s: %w", c, err),
			fmt.Sprintf("this value comes from the experiment; remove it with --set %s=null",
				settingErr.Path))
	case c != nil:
		return fmt.Errorf("%s: %w", c, err)
	case builtin && settingErr.Path == "data.path":
		return usererr.WithHint(err, "specify the data directory with --set data.path=DIR")
	case builtin:
		return err
	}
	return yamlfile.Locate(e.name, err)
}

// lastOverride returns the last override that sets path or a parent section of path. It returns nil
// if there is none.
func (e *Source) lastOverride(path string) *Override {
	for i := range slices.Backward(e.Overrides) {
		if key := e.Overrides[i].key(); path == key || strings.HasPrefix(path, key+".") {
			return &e.Overrides[i]
		}
	}
	return nil
}
