package rowsfile

import (
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/encoderloader"
	"choir.example/cmd/choir/internal/shopsfile"
	"choir.example/internal/data/infer"
	"choir.example/internal/data/readers"
	"choir.example/internal/data/schemas"
	"choir.example/internal/usererr"
)

// SharedDraft is one schema for the files of several shops.
type SharedDraft struct {
	Schema *schemas.Schema  // of their tables
	Text   []byte           // the schema file
	Shops  []shopsfile.Shop // with the spelling of each file

	PersonalNodes bool // whether the column of DraftOptions.NodesBy seems to name people
}

// DraftShared drafts a schema that the files of all shops fit, or checks that they fit the user's.
// It prints its warnings. from.File is not read.
func DraftShared(t *cli.Terminal, shops []shopsfile.Shop, from SchemaSource) (*SharedDraft, error) {
	format, how, err := from.Flags.ReadOptions(from.Format)
	if err != nil {
		return nil, err
	}
	c, names := &SharedDraft{Shops: slices.Clone(shops)}, fileNames(shops)
	options := infer.JointOptions{DraftOptions: from.Draft, Owner: from.Owner}
	if from.Owner == NoOwner {
		options.Owner, options.NoOwner = "", true
	}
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
	printWarnings(t, d)
	for i := range c.Shops {
		c.Shops[i].Read = from.Flags.withDetected(from.Format, joint.Settings[i])
	}
	c.Schema, c.PersonalNodes = d.Schema, joint.NodesArePeople
	if from.Schema != "" {
		return c, nil
	}
	if from.Draft.Label == "" {
		fmt.Fprintf(t.Err, "the label is %s; name another with --label\n", d.Schema.Label)
	}
	for i, file := range files {
		noteLanguages(d, format, file.Reader, joint.Settings[i])
	}
	d.Schema.Name = shopsfile.ModelName(d.Schema.Label)
	encoder := encoderloader.RelativeTo(from.Out, from.Encoder, ".")
	if err := setEncoder(t, d.Schema, encoder); err != nil {
		return nil, err
	}
	explainKeyAndZone(t, d)
	explainOwner(t, d, from.Owner)
	printIgnored(t, d)
	c.Text, err = draftText(d, names...)
	return c, err
}

// openFor opens a file for a draft, or to be read with a schema, which may want images.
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

// fileNames returns what messages call the files: their names, or their paths if two are alike.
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

// explainKeyAndZone says which key and zone a draft has, on the terminal and in its comments.
func explainKeyAndZone(t *cli.Terminal, d *infer.Draft) {
	if keys := schemas.NewKeys(d.Schema); keys == nil {
		fmt.Fprintln(t.Err, "note: no key: no column surely identifies a row, and row numbers do not. "+
			"Later exports must not overlap, unless you give the schema a key (docs/how-to/keys.md)")
	} else {
		const note = "a later row with the same key replaces the stored one, so exports may overlap"
		fmt.Fprintf(t.Err, "note: the key is %s: %s\n", strings.Join(keys.Columns(), " and "), note)
		first := keys.Columns()[0]
		d.Notes[first] = strings.TrimSuffix(note+"; "+d.Notes[first], "; ")
	}
	if at := slices.IndexFunc(d.Schema.Columns, hashesText); at >= 0 {
		fmt.Fprintf(t.Err, "note: column %s is read as %s\n", d.Schema.Columns[at].Name,
			encoderAdvice(d))
	}
	warned := slices.ContainsFunc(d.Warnings,
		func(w string) bool { return strings.Contains(w, "--zone") })
	if zone := d.Schema.Zone(); zone != "" && !warned {
		fmt.Fprintf(t.Err, "note: hours and days are those of the zone %s; name another with --zone, "+
			"such as --zone Europe/Berlin\n", zone)
	}
}

// printIgnored names the columns that no model will read.
func printIgnored(t *cli.Terminal, d *infer.Draft) {
	const maxShown = 8
	var names []string
	for _, c := range d.Ignored[:min(len(d.Ignored), maxShown)] {
		names = append(names, fmt.Sprintf("%.40q", c.Name))
	}
	if more := len(d.Ignored) - maxShown; more > 0 {
		names = append(names, fmt.Sprint(more, " more"))
	}
	if names != nil {
		fmt.Fprintf(t.Err, "note: columns left out: %s; %s says why\n", strings.Join(names, ", "),
			shopsfile.Schema)
	}
}
