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

// SharedDraft is a single schema that fits the files of several shops.
type SharedDraft struct {
	Schema *schemas.Schema  // schema of the shops' tables
	Trial  *schemas.Schema  // Schema with the withheld items, for comparing models on this machine
	Text   []byte           // the schema file
	Shops  []shopsfile.Shop // the shops, with the format options of each file

	// PersonalNodes is true if the column that divides the rows among nodes (--nodes-by) appears to
	// identify people.
	PersonalNodes bool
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
	for i := range c.Shops {
		c.Shops[i].Read = from.Flags.withDetected(from.Format, joint.Settings[i])
	}
	if from.Review != nil {
		err = from.Review(d, c.Shops)
	}
	printWarnings(t, d) // after the review, which settles some of them
	if err != nil {
		return nil, err
	}
	c.Schema, c.Trial, c.PersonalNodes = d.Schema, d.Schema, joint.NodesArePeople
	if from.Schema != "" {
		return c, nil
	}
	if from.Draft.Label == "" {
		fmt.Fprintf(t.Err, "the label is %s; choose another with --label\n", d.Schema.Label)
	}
	for i, file := range files {
		noteLanguages(d, format, file.Reader, joint.Settings[i])
	}
	d.Schema.Name = shopsfile.ModelName(d.Schema.Label)
	encoder := encoderloader.RelativeTo(from.Out, from.Encoder, ".")
	if err := setEncoder(t, d.Schema, encoder); err != nil {
		return nil, err
	}
	explainChoices(t, d, from.DraftFlags, guessedPositive(how, joint.Settings[0]))
	explainKey(t, d, from.Key != nil)
	explainTextAndZone(t, d)
	explainOwner(t, d, from.Owner)
	markShareable(t, d.Schema)
	d.Schema.LogPredictions = schemas.CanLogPredictions(d.Schema)
	d.Schema.ReplaceGroups = schemas.CanReplaceGroups(d.Schema)
	printIgnored(t, d)
	c.Trial = infer.WithAllLabels(d)
	c.Text, err = draftText(d, names...)
	return c, err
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

// explainKey prints a note about a draft's key, and adds it to the draft's comments.
func explainKey(t *cli.Terminal, d *infer.Draft, keyGiven bool) {
	switch keys := schemas.NewKeys(d.Schema); {
	case keys == nil && (keyGiven || d.Schema.LabelDelay != ""):
		explainMissingKey(t, d)
	case keys == nil && d.Schema.Baskets:
		fmt.Fprintln(t.Err, "note: the schema has no key. If exports overlap, the basket recommender "+
			"counts identical rows once, but they are stored twice; to avoid that, choose a key with "+
			"--key; see docs/how-to/keys.md")
	case keys == nil:
		fmt.Fprintln(t.Err, "note: the schema has no key, because no column reliably identifies a row "+
			"(row numbers do not). Later exports must not overlap unless you choose a key with --key; "+
			"see docs/how-to/keys.md")
	default:
		const note = "a later row with the same key replaces the stored one, so exports may overlap"
		if !keyGiven {
			fmt.Fprintf(t.Err, "note: the key is %s: %s; change it with --key\n",
				strings.Join(keys.Columns(), " and "), note)
		}
		first := keys.Columns()[0]
		d.Notes[first] = strings.TrimSuffix(note+"; "+d.Notes[first], "; ")
	}
}

// explainTextAndZone prints notes about a draft's text columns and time zone.
func explainTextAndZone(t *cli.Terminal, d *infer.Draft) {
	if at := slices.IndexFunc(d.Schema.Columns, hashesText); at >= 0 {
		fmt.Fprintf(t.Err, "note: column %s is read as %s\n", d.Schema.Columns[at].Name,
			encoderAdvice(d))
	}
	warned := slices.ContainsFunc(d.Warnings,
		func(w string) bool { return strings.Contains(w, "--zone") })
	if zone := d.Schema.Zone(); zone != "" && !warned {
		fmt.Fprintf(t.Err, "note: hours and days are in the time zone %s; choose another with --zone, "+
			"such as --zone Europe/Berlin\n", zone)
	}
}

// printIgnored prints the columns that the drafted schema ignores.
func printIgnored(t *cli.Terminal, d *infer.Draft) {
	if n := len(d.Schema.Ignore); n > maxShown {
		fmt.Fprintf(t.Err, "note: %d columns are ignored; %s lists them, with the reasons\n", n,
			shopsfile.Schema)
	} else if n > 0 {
		fmt.Fprintf(t.Err, "note: ignored columns: %s; see %s for the reasons\n",
			firstNames(d.Schema.Ignore), shopsfile.Schema)
	}
}
