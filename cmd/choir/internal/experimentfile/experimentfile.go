// Package experimentfile reads experiments by name or from a file, and applies the --set flags.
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

// Flags name an experiment and the values to change in it.
type Flags struct {
	Experiment string   `arg:"" help:"A name that choir simulate list shows, or a YAML file." placeholder:"NAME|FILE"`
	Set        []string `help:"Set a value in the experiment, such as local.epochs=2; null removes it. Repeat it for several." placeholder:"PATH=VALUE" sep:"none"`
}

// Source is where the experiment's values come from.
func (f Flags) Source() *Source {
	e := &Source{name: f.Experiment}
	for _, text := range f.Set {
		e.Overrides = append(e.Overrides, Override{"--set", text})
	}
	return e
}

// Read reads the experiment, with its changes.
func (f Flags) Read() (simulate.Experiment, error) { return f.Source().Read() }

// Explain is Source.Explain.
func (f Flags) Explain(err error) error { return f.Source().Explain(err) }

// Source is a built-in experiment or a file, with changes from the command line.
type Source struct {
	name      string
	Overrides []Override // in the order in which they are applied
}

// Override is a value that a flag sets.
type Override struct {
	Flag string // such as --set
	Text string // path=value
}

func (c Override) key() string {
	key, _, _ := strings.Cut(c.Text, "=")
	return strings.TrimSpace(key)
}

// omits reports whether the change sets a section but not the value with this path in it.
func (c Override) omits(path string) bool {
	_, value, _ := strings.Cut(c.Text, "=")
	return c.Flag == "--set" && c.key() != path &&
		!strings.Contains(value, path[strings.LastIndex(path, ".")+1:])
}

func (c Override) String() string { return fmt.Sprintf("%s %.80s", c.Flag, c.Text) }

// overrides reports whether a change sets this key.
func (e *Source) overrides(key string) bool {
	return slices.ContainsFunc(e.Overrides, func(c Override) bool { return c.key() == key })
}

// Read reads the experiment and applies the changes. Settings of the experiment that a change
// contradicts are removed.
func (e *Source) Read() (x simulate.Experiment, err error) {
	if b, ok := simulate.BuiltinNamed(e.name); ok {
		x = b.Experiment
		if b.FollowsData && e.overridesData() {
			x = e.withoutSettings(x)
		}
		if e.overrides("data.path") {
			x.Data = x.Data.At("") // a file replaces generated data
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
	for _, c := range e.Overrides {
		if err := yamlfile.Set(c.Flag, c.Text, &x); err != nil {
			return x, err
		}
	}
	for _, c := range e.Overrides {
		if err := yamlfile.CheckZeros(c.Flag, c.Text, &x); err != nil {
			return x, err
		}
	}
	return x, MakeAbsolute(&x)
}

// overridesData reports whether the changes name rows with a schema.
func (e *Source) overridesData() bool {
	var x simulate.Experiment
	for _, c := range e.Overrides {
		_ = yamlfile.Set(c.Flag, c.Text, &x) // Read reports errors
	}
	return x.Data.AreRows()
}

// withoutSettings leaves the settings of a built-in experiment to other rows.
func (e *Source) withoutSettings(x simulate.Experiment) simulate.Experiment {
	x = simulate.Experiment{Name: x.Name, Source: "the default settings of a job"}
	if !slices.ContainsFunc(e.Overrides, func(c Override) bool {
		return strings.HasPrefix(c.key(), "partition") && c.key() != "partition.nodes"
	}) {
		x.Partition.Kind = "auto"
	}
	return x
}

// ReadFile reads an experiment's file. Paths in it are relative to the file.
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

// paths are the files and directories that an experiment names.
func paths(x *simulate.Experiment) (all []*string) {
	if len(x.Trainer.Command) > 0 {
		x.Trainer.Dir = cmp.Or(x.Trainer.Dir, ".")
	}
	for _, p := range []*string{&x.Data.Path, &x.Data.Test, &x.Data.Schema, &x.Architecture.Model,
		&x.Trainer.Dir, &x.Trainer.Socket, &x.Trainer.Files} {
		if *p != "" {
			all = append(all, p)
		}
	}
	return all
}

// MakeAbsolute makes the experiment's paths absolute, so that the file of its run works in any
// directory.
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

// MatchNames replaces patterns by the built-in experiments that match.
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
			return nil, usererr.Usage(fmt.Sprintf("no experiment is called %q", e),
				"choir simulate list shows their names")
		}
	}
	return names, nil
}

// UnknownName is the error for a name that no built-in experiment has.
func UnknownName(name string) error {
	return usererr.WithHint(fmt.Errorf("no experiment is called %.60q", name), suggest(name))
}

// suggest is usererr.Suggest for built-in experiments, which are too many to list.
func suggest(name string) string {
	if best := nearest.Word(name, BuiltinNames()); best != "" {
		return usererr.DidYouMean(best)
	}
	return "choir simulate list shows their names"
}

// Explain adds to an error about the experiment the flag or the line that it is about, and a hint
// for a misspelt name.
func (e *Source) Explain(err error) error {
	var unknown *nearest.Unknown
	if errors.As(err, &unknown) && !errors.As(err, new(*usererr.Hinted)) {
		if best := nearest.Word(unknown.Word, unknown.Known); best != "" { // the error lists all names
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
			fmt.Sprintf("the experiment sets this value; --set %s=null removes it",
				settingErr.Path))
	case c != nil:
		return fmt.Errorf("%s: %w", c, err)
	case builtin && settingErr.Path == "data.path":
		return usererr.WithHint(err, "--set data.path=DIR")
	case builtin:
		return err
	}
	return yamlfile.Locate(e.name, err)
}

// lastOverride is the last change that sets the value with this path, or nil.
func (e *Source) lastOverride(path string) *Override {
	for i := range slices.Backward(e.Overrides) {
		if key := e.Overrides[i].key(); path == key || strings.HasPrefix(path, key+".") {
			return &e.Overrides[i]
		}
	}
	return nil
}
