package dataset

import (
	"errors"
	"fmt"
	"io"
	"slices"

	"choir.example/internal/config/setting"
	"choir.example/internal/data/datasets"
	"choir.example/internal/data/readers"
	"choir.example/internal/data/readers/arrays"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
	"choir.example/internal/present/format"
	"choir.example/model/data"
)

// loadUserRows reads the user's own data file and its schema.
func loadUserRows(l *Loader, s DataSettings, seed uint64) (*Dataset, error) {
	if s.Path == "" || s.Schema == "" {
		return nil, errors.New("both path (the data file) and schema (the file that describes its " +
			"columns) are required; generate a schema with choir data schema --draft FILE")
	}
	schema, err := l.schema(s.Schema)
	if err != nil {
		return nil, setting.At("schema", err)
	}
	if schema.Problem() == schemas.Events {
		return nil, setting.At("schema", errors.New("the schema describes an event log, whose "+
			"recommender needs a node's whole log; use choir try or choir simulate replay"))
	}
	if !schemas.HasHistoryColumns(schema) {
		schema = schemas.WithHistoryColumns(schema)
	}
	own := rowReader{schema: schema, by: s.By}
	if own.format, own.how, err = s.Read.How(); err != nil {
		return nil, setting.In("read", err)
	}
	digests := fileDigests(s, schema)
	found := &rowsWithOwners{schema: schema, natural: s.By}
	if err := own.readTables(l, "path", s.Path, found); err != nil {
		return nil, err
	}
	// The training files' warnings come last, because maxWarnings may cut the list.
	ofTraining := own.warnings
	own.warnings = nil
	if s.Test != "" {
		if err := own.readTables(l, "test", s.Test, found); err != nil {
			return nil, err
		}
	}
	if err := found.checkPixelRange(); err != nil {
		own.warn(l, s.Path, validate.Skipped{Warnings: []string{s.Path + ": " + err.Error()}})
	}
	found.addRowDigests(digests)
	truncated, err := l.encode(schema, slices.Concat(found.all, found.test))
	if err != nil {
		return nil, err
	}
	if truncated > 0 {
		own.warn(l, s.Path, validate.Skipped{
			Warnings: []string{"the encoder truncated " + format.Count(truncated, "long text")}})
	}
	d, err := found.split(seed)
	if err != nil {
		return nil, err
	}
	d.Digests, d.Warnings = digests, append(own.warnings, ofTraining...)
	if more := len(d.Warnings) - maxWarnings; more > 0 {
		d.Warnings = append(d.Warnings[:maxWarnings], fmt.Sprintf("the results omit %s about the data; "+
			"bad rows skipped in all files: %d", format.Count(more, "warning"), own.skipped))
	}
	return d, nil
}

// maxWarnings limits a data set's warnings, because each of thousands of files may have some.
const maxWarnings = 8

// warn keeps a file's warnings for the data set, and passes them to l.Doubtful.
func (o *rowReader) warn(l *Loader, path string, skipped validate.Skipped) {
	texts := validate.Summary(path, skipped)
	o.warnings = append(o.warnings, texts...)
	o.skipped += skipped.Rows
	if len(texts) > 0 && l.Warn != nil {
		l.Warn(path, skipped)
	}
}

// readMature is like read, but adds history features and leaves out the rows whose label is not
// final.
func (o *rowReader) readMature(l *Loader, key, path string) ([]schemas.Row, []int, error) {
	rows, lines, err := o.read(l, key, path)
	if err == nil && o.schema.History != nil {
		rows, lines, err = o.fillHistory(l, key, path, rows, lines)
	}
	if err != nil || o.schema.LabelDelay == "" {
		return rows, lines, err
	}
	kept, timeOf := make([]int, len(rows)), datasets.RowTime(o.schema)
	for i := range kept {
		kept[i] = i
	}
	kept, warning, err := datasets.Mature(o.schema, path, kept,
		func(i int) float64 { return timeOf(rows[i]) })
	if err != nil {
		return nil, nil, setting.At(key, err)
	}
	o.warn(l, path, validate.Skipped{Warnings: warning})
	unlabelled := datasets.Unlabelled(o.schema)
	kept = slices.DeleteFunc(kept, func(i int) bool { return unlabelled(rows[i]) })
	for to, from := range kept {
		rows[to], lines[to] = rows[from], lines[from]
	}
	return rows[:len(kept)], lines[:len(kept)], nil
}

// fillHistory computes the history features of a file, with one node for each owner. It replaces
// lines with their totals, each of which gets the line number of a row with the same owner.
func (o *rowReader) fillHistory(
	l *Loader, key, path string, rows []schemas.Row, lines []int,
) ([]schemas.Row, []int, error) {
	var nodes []string
	raw := datasets.LackHistory(o.schema, rows)
	if o.by != "" {
		owners, names, err := o.owners(path, o.by, lines, nil)
		if err != nil && raw {
			return nil, nil, err
		}
		for _, owner := range owners {
			nodes = append(nodes, names[owner])
		}
	} else if raw && key == "path" {
		o.warn(l, path, validate.Skipped{Warnings: []string{path + ": the history features use all " +
			"rows, but a real node has only its own; in an experiment, set data.by to the column that " +
			"names each row's node"}})
	}
	if datasets.AreLines(o.schema, rows) {
		examples, sources, err := o.history.Sum(o.schema, path, rows, nodes)
		for i, source := range sources {
			sources[i] = lines[source]
		}
		return examples, sources, setting.At(key, err)
	}
	_, err := o.history.Fill(o.schema, path, rows, nodes)
	return rows, lines, setting.At(key, err)
}

// encode replaces texts with embedding vectors in the columns that have an encoder.
func (l *Loader) encode(s *schemas.Schema, rows []schemas.Row) (truncated int, err error) {
	i := slices.IndexFunc(s.Columns, func(c schemas.Column) bool { return c.Encoder != "" })
	switch {
	case i < 0:
		return 0, nil
	case l.EncodeAndCount != nil:
		return l.EncodeAndCount(s, rows)
	case l.Encode == nil:
		return 0, setting.Errorf("schema", ": column %s requires a text encoder, which this program "+
			"does not support; use choir simulate", s.Columns[i].Name)
	}
	return 0, l.Encode(s, rows)
}

// rowReader reads files in the format that the settings describe.
type rowReader struct {
	schema  *schemas.Schema
	format  data.Format
	how     readers.CSV
	by      string // see DataSettings.By
	client  string // if not empty, the owner of all rows in the current file
	history datasets.FileHistory

	warnings []string // of all files that were read
	skipped  int      // bad rows in those files
}

// withFile opens the file or image directory at path and calls `read` with it. `key` is the name of
// the setting that error messages refer to.
func (o *rowReader) withFile(key, path string, read func(io.Reader, readers.CSV) error) error {
	how := readers.ForHistory(o.how, o.schema)
	f, err := how.Open(path, o.schema)
	if err != nil {
		return setting.In(key, err)
	}
	defer f.Close()
	return setting.At(key, read(f, how))
}

// read returns the rows of a file with their line numbers. It reports skipped rows and validation
// warnings to l.Doubtful.
func (o *rowReader) read(l *Loader, key, path string) (all []schemas.Row, lines []int, err error) {
	// Return a non-nil slice even for an empty file, because nil test rows mean that there is no
	// test file.
	all = []schemas.Row{}
	err = o.withFile(key, path, func(f io.Reader, how readers.CSV) error {
		s := datasets.ForLines(o.schema)
		skipped, err := o.format.Read(f, path, s, how, func(line int, row schemas.Row) error {
			all, lines = append(all, row), append(lines, line)
			return nil
		})
		if err == nil {
			o.warn(l, path, skipped)
		}
		return err
	})
	return all, lines, err
}

// owners reads each row's owner from the column named `by` in the file at path. It returns an owner
// number for each of the given lines, and the owners' names indexed by number.
//
// `earlier` lists owners that already have numbers, which they keep. New owners are numbered in
// order of first appearance.
func (o *rowReader) owners(
	path, by string, lines []int, earlier []string,
) (owners []int32, names []string, err error) {
	if o.client != "" {
		if !slices.Contains(earlier, o.client) {
			earlier = append(earlier, o.client)
		}
		return slices.Repeat([]int32{int32(slices.Index(earlier, o.client))}, len(lines)), earlier, nil
	}
	byLine := map[int]string{}
	err = o.withFile("path", path, func(f io.Reader, how readers.CSV) error {
		return o.format.ColumnOf(f, path, o.schema, how, by, func(line int, text string) error {
			byLine[line] = text
			return nil
		})
	})
	if err != nil {
		return nil, nil, err
	}
	numbers, names := map[string]int32{}, slices.Clone(earlier)
	for i, name := range names {
		numbers[name] = int32(i)
	}
	for _, line := range slices.Sorted(slices.Values(lines)) {
		// The lines are visited in sorted order, so that owners are numbered as they appear in the
		// file. The rows may have been read in a different order.
		text := byLine[line]
		if text == "" {
			return nil, nil, setting.At("path",
				fmt.Errorf("%s:%d: column %s, which identifies the row's owner, is empty", path, line, by))
		}
		if _, known := numbers[text]; !known {
			numbers[text], names = int32(len(numbers)), append(names, text)
		}
	}
	owners = make([]int32, len(lines))
	for i, line := range lines {
		owners[i] = numbers[byLine[line]]
	}
	return owners, names, nil
}

// checkPixelRange returns an error if pixels from 0 to 1 would be scaled as if they reached 255.
func (r *rowsWithOwners) checkPixelRange() error {
	s, brightest, limit := r.schema, 0., 0.
	if s.Image == nil || s.Values() != len(s.Columns) {
		return nil
	}
	for i := range s.Columns {
		c := &s.Columns[i]
		for k := 0; k < len(r.all) && brightest <= 1 && c.Name != s.Label && c.Feature(); k++ {
			brightest, limit = max(brightest, r.all[k][i]), c.Max
		}
	}
	if brightest <= 1 && limit >= 255 {
		return fmt.Errorf("no pixel exceeds 1, but the schema's pixels range up to %g, so the images "+
			"are almost black; multiply the pixels by %[1]g, or use a .npz file (see %s)", limit,
			arrays.Guide)
	}
	return nil
}
