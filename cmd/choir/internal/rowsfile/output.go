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
	"choir.example/internal/data/dialects"
	"choir.example/internal/data/infer"
	"choir.example/internal/data/schemas"
	"choir.example/internal/usererr"
)

// SchemaFile is the name of the schema in an Output.
const SchemaFile = "schema.yaml"

// Output is the directory of a command that tries out a file of rows.
type Output struct {
	dir   string
	force bool // write over files
}

// NewOutput returns a directory, or if that is empty the file's name with a suffix.
func NewOutput(file, dir, suffix string, force bool) Output {
	name, _, _ := strings.Cut(filepath.Base(file), ".")
	return Output{cmp.Or(dir, cmp.Or(name, "choir")+suffix), force}
}

// Path returns the path of one of its files.
func (o Output) Path(name string) string { return filepath.Join(o.dir, name) }

// Write writes one of its files.
func (o Output) Write(name string, body []byte) error {
	if err := os.MkdirAll(o.dir, 0o755); err != nil {
		return usererr.WithHint(err, "name another directory with --out")
	}
	return cli.WriteNew(o.Path(name), body, o.force)
}

// WriteIfChanged writes one of its files, unless that is there already.
func (o Output) WriteIfChanged(name string, body []byte) error {
	if o.has(name, body) {
		return nil
	}
	return o.Write(name, body)
}

// CheckWrite returns the error with which WriteIfChanged would refuse to write over a file.
func (o Output) CheckWrite(name string, body []byte) error {
	return cli.CheckOverwrite(o.Path(name), o.force || o.has(name, body))
}

func (o Output) has(name string, body []byte) bool {
	old, err := os.ReadFile(o.Path(name))
	return err == nil && bytes.Equal(old, body)
}

// Rollback returns a function that removes those of the files that do not exist yet, and the
// directory if that is new and then empty.
func (o Output) Rollback(names ...string) func() {
	var paths []string
	for _, name := range append(slices.Clip(names), "") {
		if _, err := os.Lstat(o.Path(name)); os.IsNotExist(err) {
			paths = append(paths, o.Path(name))
		}
	}
	return func() {
		for _, path := range paths {
			_ = os.Remove(path) // it may never have been written
		}
	}
}

// SchemaSource says where the schema for a file of rows comes from.
type SchemaSource struct {
	File, Format string
	Flags        *Flags
	Schema       string // path of the user's schema; empty for a draft
	Draft        infer.DraftOptions
	Owner        string // for DraftShared: the owner column, NoOwner, or empty to recognise one
	Period       string // a column that a draft ignores unless it has times; may be empty
	Encoder      string // for all text columns: a hub's model or a folder; may be empty
	Out          string // directory in which the schema will lie
	Dated        bool   // a column of dates stays one, even if a few of its values are bad
}

// WriteSchema writes a draft, or a copy of the user's schema. It returns how to read the file.
func (o Output) WriteSchema(t *cli.Terminal, from SchemaSource) (dialects.Options, error) {
	from.Out = o.dir
	if from.Schema != "" {
		return o.copySchema(from)
	}
	d, err := Draft(t, from.File, from.Format, from.Flags, from.Draft)
	if err != nil {
		return dialects.Options{}, err
	}
	if from.Draft.Label == "" {
		fmt.Fprintf(t.Err, "the label is %s; name another with --label\n", d.Schema.Label)
	}
	if from.Dated && keepDateColumn(t, d, from) || ignorePeriod(d.Draft, from.Period) {
		if d.Text, err = draftText(d.Draft, filepath.Base(from.File)); err != nil {
			return d.Read, err
		}
	}
	return d.Read, o.WriteIfChanged(SchemaFile, d.Text)
}

// ignorePeriod takes a column such as the year out of a draft: each new value would be one that no
// model has seen. It reports whether the draft has changed.
func ignorePeriod(d *infer.Draft, name string) bool {
	s := d.Schema
	at := slices.IndexFunc(s.Columns, func(c schemas.Column) bool {
		return strings.EqualFold(c.Name, name) && c.Kind != schemas.Time && c.Of == "" &&
			c.Name != s.Label
	})
	if at < 0 {
		return false
	}
	name = s.Columns[at].Name
	d.Ignored = append(d.Ignored, infer.Ignored{Name: name, Why: "it says which period the row is of"})
	s.Columns, s.Ignore = slices.Delete(s.Columns, at, at+1), append(s.Ignore, name)
	return true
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

// readUserSchema reads the user's schema, and also returns the text for its copy.
func (from SchemaSource) readUserSchema() (*schemas.Schema, []byte, error) {
	s, err := ReadTableSchema(from.Schema)
	if err != nil {
		return nil, nil, err
	}
	if label := from.Draft.Label; label != "" && label != s.Label {
		return nil, nil, usererr.Usage(fmt.Sprintf("--label is %s, but the schema's label is %s", label,
			s.Label), "leave out --label or --schema")
	}
	if err := from.checkOwner(s); err != nil {
		return nil, nil, err
	}
	text, err := os.ReadFile(from.Schema)
	if err == nil {
		text, err = from.moveEncoders(s, text, from.Out)
	}
	return s, text, err
}
