package rowsfile

import (
	"bytes"
	"fmt"
	"io"
	"path/filepath"
	"slices"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/columntable"
	"choir.example/cmd/choir/internal/encoderloader"
	"choir.example/cmd/choir/internal/shopsfile"
	"choir.example/cmd/choir/internal/workflow/tryout/leakage"
	"choir.example/internal/data/infer"
	"choir.example/internal/data/readers"
	"choir.example/internal/data/schemas"
	"choir.example/internal/usererr"
)

// SharedDraft is a single schema that fits the files of several shops.
type SharedDraft struct {
	Schema *schemas.Schema  // schema of the shops' tables
	Trial  *schemas.Schema  // Schema with the label's withheld values, for comparing models on this machine
	Text   []byte           // the schema file
	Shops  []shopsfile.Shop // the shops, with the format options of each file

	// PersonalNodes is true if the column that divides the rows among nodes (--nodes-by) appears to
	// identify people.
	PersonalNodes bool
	Columns       *columntable.Table
	OpenRows      *leakage.Report // the result of SchemaSource.Review
	Overlap       error           // see infer.JointDraft
}

// DraftShared infers a schema that fits the files of all shops. If from.Schema is set, it instead
// checks that the files fit that schema. It prints any warnings. from.File is ignored.
func DraftShared(t *cli.Terminal, shops []shopsfile.Shop, from SchemaSource) (*SharedDraft, error) {
	format, how, err := from.Flags.ReadOptions(from.Format)
	if err != nil {
		return nil, err
	}
	c, names := &SharedDraft{Shops: slices.Clone(shops)}, fileNames(shops)
	options := from.inferOptions()
	if from.Schema != "" {
		if options.Schema, c.Text, err = from.readUserSchema(); err != nil {
			return nil, err
		}
	}
	var files []infer.File
	for i, shop := range shops {
		own := how
		file, err := openFor(&own, shop.File, options.Schema)
		if err != nil {
			return nil, err
		}
		defer file.Close()
		files = append(files, infer.File{Name: names[i], Reader: file, How: own})
	}
	joint, err := infer.FromFiles(format, files, options)
	if err != nil {
		return nil, WithHint(err)
	}
	d := joint.Draft
	c.Overlap = joint.Overlap
	for i := range c.Shops {
		c.Shops[i].Read = from.Flags.withDetected(from.Format, joint.Settings[i])
	}
	// The table comes first, but only the review completes it.
	var messages bytes.Buffer
	later := &cli.Terminal{Err: &messages}
	defer func() { fmt.Fprint(t.Err, &messages) }()
	if from.Review != nil {
		c.OpenRows, err = from.Review(from, later, d, c.Shops)
	}
	printWarnings(later, d) // after the review, which settles some of them
	if err != nil {
		return nil, err
	}
	c.Schema, c.Trial, c.PersonalNodes = d.Schema, d.Schema, joint.NodesArePeople
	if from.Schema == "" {
		for i, file := range files {
			noteLanguages(d, format, file.Reader, joint.Settings[i])
		}
		d.Schema.Name = shopsfile.ModelName(d.Schema.Label)
		encoder := encoderloader.RelativeTo(from.Out, from.Encoder, ".")
		if err := setEncoder(later, d.Schema, encoder); err != nil {
			return nil, err
		}
		from.finish(later, d, guessedPositive(how, joint.Settings[0]))
		c.Trial = infer.WithAllLabels(d)
		if c.Text, err = draftText(d, names...); err != nil {
			return nil, err
		}
	}
	c.Columns, err = from.showColumns(t, d, joint.Settings[0].Positive, c.OpenRows)
	if err != nil {
		return nil, err
	}
	if err := from.refuseUnanswered(d); err != nil {
		messages.Reset() // they describe a schema that the answers will change
		return nil, err
	}
	return c, nil
}

// openFor opens a data file. If s is nil, the file is opened for schema inference. Otherwise it is
// opened for reading with s, and may be a directory of images.
func openFor(how *readers.CSV, path string, s *schemas.Schema) (io.ReadSeekCloser, error) {
	if s == nil {
		return OpenTable(path)
	}
	file, err := how.Open(path, s)
	if err != nil {
		return nil, usererr.FileError("data", err)
	}
	return file, nil
}

// fileNames returns the name of each shop's file for use in messages: the base name, or the full
// path if another file has the same base name.
func fileNames(shops []shopsfile.Shop) (names []string) {
	for _, shop := range shops {
		name := filepath.Base(shop.File)
		if slices.ContainsFunc(shops, func(other shopsfile.Shop) bool {
			return other.File != shop.File && filepath.Base(other.File) == name
		}) {
			name = shop.File
		}
		names = append(names, name)
	}
	return names
}
