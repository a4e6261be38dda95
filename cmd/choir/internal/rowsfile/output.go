package rowsfile

import (
	"bytes"
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/columntable"
	"choir.example/cmd/choir/internal/shopsfile"
	"choir.example/cmd/choir/internal/workflow/tryout/leakage"
	"choir.example/internal/data/dialects"
	"choir.example/internal/data/infer"
	"choir.example/internal/data/schemas"
	"choir.example/internal/usererr"
)

// SchemaFile is the name of the schema file in an Output directory.
const SchemaFile = "schema.yaml"

// Output is the output directory of a command that experiments with a data file, such as choir try.
type Output struct {
	dir   string
	force bool // overwrite existing files
}

// NewOutput returns an Output for dir. If dir is "", the directory's name is the name of the data
// file without its extensions, followed by the given suffix.
func NewOutput(file, dir, suffix string, force bool) Output {
	name, _, _ := strings.Cut(filepath.Base(file), ".")
	return Output{cmp.Or(dir, cmp.Or(name, "choir")+suffix), force}
}

// Path returns the path of the named file in the directory.
func (o Output) Path(name string) string { return filepath.Join(o.dir, name) }

// Write writes the named file, creating the directory if necessary.
func (o Output) Write(name string, body []byte) error {
	if err := os.MkdirAll(o.dir, 0o755); err != nil {
		return usererr.WithHint(err, "choose another directory with --out")
	}
	return cli.WriteNew(o.Path(name), body, o.force)
}

// WriteIfChanged is like Write but does nothing if the file already has the same contents.
func (o Output) WriteIfChanged(name string, body []byte) error {
	if o.has(name, body) {
		return nil
	}
	return o.Write(name, body)
}

// CheckWrite returns an error if WriteIfChanged would refuse to overwrite the file. It writes
// nothing.
func (o Output) CheckWrite(name string, body []byte) error {
	return cli.CheckOverwrite(o.Path(name), o.force || o.has(name, body))
}

func (o Output) has(name string, body []byte) bool {
	old, err := os.ReadFile(o.Path(name))
	return err == nil && bytes.Equal(old, body)
}

// Rollback returns a cleanup function. The function removes each named file that did not exist when
// Rollback was called. It also removes the directory if the directory is new and empty.
func (o Output) Rollback(names ...string) func() {
	var paths []string
	for _, name := range append(slices.Clip(names), "") {
		if _, err := os.Lstat(o.Path(name)); os.IsNotExist(err) {
			paths = append(paths, o.Path(name))
		}
	}
	return func() {
		for _, path := range paths {
			_ = os.Remove(path) // the file may never have been written
		}
	}
}

// SchemaSource describes how to obtain the schema for a data file: from the user's schema file, or
// by inference.
type SchemaSource struct {
	File, Format string
	Flags        *Flags
	Schema       string // path of the user's schema; if empty, a schema is inferred
	Draft        infer.DraftOptions
	DraftFlags

	Encoder string // optional encoder for all text columns: a hub model or a directory
	Out     string // directory that the schema will be written to
	Dated   bool   // keep a date column even if a few of its values are invalid
	// NoCustomers makes Draft declare that the rows describe no customers.
	NoCustomers bool

	Open     []string // files of open rows, for CheckLeakage
	keepLate bool     // CheckLeakage excludes nothing

	// Review, if not nil, is called before the table of columns is shown and the schema becomes
	// text. The shops have their format options by then. It may change an inferred draft.
	Review func(SchemaSource, *cli.Terminal, *infer.Draft, []shopsfile.Shop) (*leakage.Report, error)
	// Restrict, if not nil, lets WriteSchema's caller remove values from an inferred draft.
	Restrict func(*infer.Draft, dialects.Options) error
	// Show, if not nil, receives the table of columns, which otherwise goes to standard error.
	Show      func(*columntable.Table) error
	summaries *[]infer.Summary  // see infer.JointOptions
	questions *[]infer.Question // if not nil, receives the draft's questions, which then stop nothing
}

// WriteSchema writes the schema that choir try drafts, or a copy of the user's, to the directory.
// It returns the format options for reading the data file.
func (o Output) WriteSchema(t *cli.Terminal, from SchemaSource) (dialects.Options, error) {
	from.Out = o.dir
	if from.Schema != "" && from.Open != nil {
		return dialects.Options{}, usererr.Usage("--open changes a drafted schema, but not one that "+
			"you supply", "omit --open")
	}
	if from.Schema != "" {
		return o.copySchema(from)
	}
	from.Review = SchemaSource.reviewForReplay
	d, err := DraftShared(t, []shopsfile.Shop{{File: from.File}}, from)
	if err != nil {
		return dialects.Options{}, err
	}
	return d.Shops[0].Read, o.WriteIfChanged(SchemaFile, d.Text)
}

func (from SchemaSource) reviewForReplay(
	t *cli.Terminal, d *infer.Draft, shops []shopsfile.Shop,
) (*leakage.Report, error) {
	report, err := from.CheckLeakage(t, d, shops)
	if err != nil {
		return nil, err
	}
	if from.Dated {
		keepDateColumn(t, &Drafted{Draft: d, Read: shops[0].Read}, from)
	}
	ignorePeriod(d, from.Time)
	if from.Restrict != nil && len(d.Questions) == 0 { // a question stops the command
		return report, from.Restrict(d, shops[0].Read)
	}
	return report, nil
}

// ignorePeriod makes an inferred schema ignore the named column, which identifies a span of time,
// such as the year. Future rows will have values that the model never saw in training.
func ignorePeriod(d *infer.Draft, name string) {
	s := d.Schema
	at := slices.IndexFunc(s.Columns, func(c schemas.Column) bool {
		return strings.EqualFold(c.Name, name) && c.Kind != schemas.Time && c.Of == "" &&
			c.Name != s.Label
	})
	if at >= 0 {
		infer.Exclude(d, s.Columns[at].Name, "it only identifies the row's period")
	}
}

func (o Output) copySchema(from SchemaSource) (read dialects.Options, err error) {
	_, text, err := from.readUserSchema()
	if err != nil {
		return read, err
	}
	if read, err = from.Flags.Options(from.Format); err != nil {
		return read, err
	}
	return read, o.WriteIfChanged(SchemaFile, text)
}

// readUserSchema reads the schema file that the user supplied. It also returns the text for the
// copy of that file in the output directory.
func (from SchemaSource) readUserSchema() (*schemas.Schema, []byte, error) {
	s, err := ReadTableSchema(from.Schema)
	if err != nil {
		return nil, nil, err
	}
	if label := from.Draft.Label; label != "" && label != s.Label {
		return nil, nil, usererr.Usage(fmt.Sprintf("--label is %s, but the schema's label is %s", label,
			s.Label), "omit --label or --schema")
	}
	if err := cmp.Or(from.refuseDraftFlags(), from.checkOwner(s)); err != nil {
		return nil, nil, err
	}
	text, err := os.ReadFile(from.Schema)
	if err == nil {
		text, err = from.moveEncoders(s, text, from.Out)
	}
	return s, text, err
}
