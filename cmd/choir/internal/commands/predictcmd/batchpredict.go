package predictcmd

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/encoderloader"
	"choir.example/cmd/choir/internal/predictionfile"
	"choir.example/cmd/choir/internal/rowsfile"
	"choir.example/internal/data/dialects"
	"choir.example/internal/data/readers"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
	"choir.example/internal/predict/scoring"
	"choir.example/internal/present/format"
	"choir.example/internal/usererr"
)

// isRowsFile reports whether a word on the command line is a file of rows, and neither KEY=VALUE
// nor an image.
func isRowsFile(word string) bool {
	info, err := os.Stat(word)
	switch {
	case word == "-":
		return true
	case err == nil && info.IsDir():
		return true
	case slices.Contains([]string{".png", ".jpg", ".jpeg", ".gif", ".webp", ".heic", ".bmp", ".tif",
		".tiff", ".avif"}, strings.ToLower(filepath.Ext(word))):
		return false
	case err != nil:
		return !strings.Contains(word, "=") && strings.ContainsAny(word, `./\`)
	}
	head := readHead(word)
	return !bytes.HasPrefix(head, []byte("\x89PNG")) && !bytes.HasPrefix(head, []byte("\xff\xd8\xff"))
}

// hasTableExtension reports whether a word names an existing file with the extension of a file of
// rows.
func hasTableExtension(word string) bool {
	extension := filepath.Ext(strings.TrimSuffix(strings.ToLower(word), ".gz"))
	return cli.Exists(word) && slices.Contains(
		[]string{".csv", ".tsv", ".txt", ".jsonl", ".json", ".xlsx", ".parquet"}, extension)
}

// readHead returns the first bytes of a regular file. It uses up nothing of a pipe.
func readHead(path string) []byte {
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() {
		return nil
	}
	file, err := os.Open(path)
	if err != nil {
		return nil
	}
	defer file.Close()
	head, _ := io.ReadAll(io.LimitReader(file, 4)) // an error recurs when the file is read
	return head
}

// scoreFile writes the rows of a file with their answers.
func (c *Command) scoreFile(ctx context.Context, t *cli.Terminal, path string) error {
	kind, how, err := c.ReadOptions(c.Format)
	if err != nil {
		return err
	}
	if err := checkPaths(path, t.Out); err != nil {
		return err
	}
	s, err := c.scorer(ctx, t)
	if err != nil {
		return interruptedError(ctx, err)
	}
	in := newBatcher(t, path, s)
	how.Bad, how.Unlabelled, how.Earlier = in, true, rememberedDialect(s.Dialect)
	file, size, err := openRows(ctx, path, &how, s.Schema)
	if err != nil {
		return err
	}
	defer file.Close()
	out := &predictionWriter{w: t.Out, scorer: s, asJSON: c.JSON(), buffering: size > 0}
	var skipped validate.Skipped
	g, both := errgroup.WithContext(ctx)
	stop := context.AfterFunc(both, func() { file.Close() }) // ends a read from a pipe
	g.Go(func() (err error) {
		skipped, err = in.read(both, file, size, kind, how)
		return err
	})
	g.Go(func() error { return out.writeAll(both, in.batches) })
	err = g.Wait()
	stop()
	if err == nil {
		err = out.flush()
	}
	if err != nil {
		return out.writeAbortRow(interruptedError(ctx, err))
	}
	in.warn(skipped)
	out.warn(t)
	return c.printSummary(t, in, s)
}

// checkPaths refuses a file that is not there, or that is the output, before anybody waits.
func checkPaths(path string, out io.Writer) error {
	if path == "-" {
		return nil
	}
	info, err := os.Stat(path)
	if err != nil {
		return usererr.FileError("data", err)
	}
	if file, ok := out.(*os.File); ok && info.Mode().IsRegular() {
		if own, err := file.Stat(); err == nil && os.SameFile(info, own) {
			return usererr.Usage(path+" is both the input and the output", "write to another file")
		}
	}
	return nil
}

func (c *Command) scorer(ctx context.Context, t *cli.Terminal) (*scorer, error) {
	switch {
	case !c.isModelFile() && c.Schema != "":
		return nil, usererr.Usage("--schema is for a model file",
			"a node reads by its table's schema; choir data schema FILE changes that")
	case !c.isModelFile():
		return c.nodeScorer(ctx, t)
	}
	s, err := c.fileScorer()
	if err != nil || c.Schema == "" {
		return s, err
	}
	table, err := rowsfile.ReadSchema(c.Schema)
	if err != nil {
		return nil, err
	}
	s.Schema = scoring.WithTableOptions(s.Schema,
		table.WithZone(cmp.Or(table.Zone(), s.Schema.Zone())))
	return s, nil
}

// rememberedDialect returns how earlier files were written. It is never that of a table before its
// first file, which would refuse a decimal comma however plain it is.
func rememberedDialect(remembered *dialects.Dialect) *dialects.Dialect {
	d := *cmp.Or(remembered, &dialects.Dialect{ArrowZones: true})
	if d == (dialects.Dialect{}) {
		d.Separator = ","
	}
	return &d
}

// openRows opens a file, a folder or standard input. The size is 0 for a pipe and for a folder.
func openRows(
	ctx context.Context, path string, how *readers.CSV, s *schemas.Schema,
) (io.ReadSeekCloser, int64, error) {
	if path == "-" && cli.IsTerminal(os.Stdin) {
		return nil, 0, usererr.Usage("standard input is a terminal, not rows",
			"put the program that writes them in front: cat rows.csv | choir predict MODEL -")
	}
	if path == "-" {
		return rowsfile.OpenOrPipe(ctx, path)
	}
	file, err := how.Open(path, s)
	if err != nil {
		return nil, 0, usererr.FileError("data", err)
	}
	if info, err := os.Stat(path); err == nil && info.Mode().IsRegular() {
		return file, info.Size(), nil
	}
	return file, 0, nil
}

func interruptedError(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return errors.New("interrupted")
	}
	return err
}

// printSummary says what was done. Bad rows are an error, unless --skip-bad allows so many.
func (c *Command) printSummary(t *cli.Terminal, in *batcher, s *scorer) error {
	fmt.Fprintf(t.Err, "scored %s with %s\n", rowCount(in.rows-in.badRows), s.source)
	if in.badRows <= c.SkipBad {
		return nil
	}
	hint := "each keeps its place, with the reason in its last column; --skip-bad N accepts N of them"
	if specific := rowsHint(in.firstBad, s.Schema); specific != "" {
		hint = specific + "; " + hint
	}
	return usererr.WithHint(fmt.Errorf("%d of %s got no answer", in.badRows, rowCount(in.rows)), hint)
}

func rowCount(n int) string { return format.Plural(fmt.Sprint(n), "row", "rows") }

// rowsHint returns the cure for an error about a file; empty if none is known.
func rowsHint(err error, s *schemas.Schema) string {
	const renamed = "if a column has another name, give it aliases in the table's schema, " +
		"which a model file takes from --schema"
	onlyText := len(s.Columns) == 2 &&
		slices.ContainsFunc(s.Columns, func(c schemas.Column) bool { return c.Kind == schemas.Text })
	switch {
	case errors.Is(err, validate.ErrOtherRows) && onlyText:
		return "a file with a text in each line, and no header, needs --format text"
	case errors.Is(err, validate.ErrOtherRows):
		return "is it the right file for this model? If so, --as-is takes the others as missing; " +
			renamed
	case errors.Is(err, validate.ErrMissingColumn):
		return renamed
	}
	return rowsfile.ScoringHint(err)
}

// predictionWriter answers batches and writes them.
type predictionWriter struct {
	w         io.Writer
	scorer    *scorer
	asJSON    bool
	buffering bool // whether it waits with the first write

	format         predictionfile.Format
	last           batch               // without its rows
	predictions    scoring.Predictions // of that batch
	pending        []byte              // not yet written
	pendingRows    int                 // in text
	writtenRows    int                 // rows
	started        bool                // whether any bytes were written
	unknownOwners  int
	truncatedTexts int // texts of which an encoder read only the beginning
}

// maxBufferedBytes is the size up to which the output for a file is written at once. Some faults
// show only at a file's end, and then leave no output at all.
const maxBufferedBytes = 2 << 20

func (o *predictionWriter) writeAll(ctx context.Context, batches <-chan batch) error {
	for b := range batches {
		a, err := o.scorer.score(ctx, b.values)
		if err = cmp.Or(ctx.Err(), err); err != nil {
			return err
		}
		if o.format == nil {
			s := o.scorer.Schema
			o.format = predictionfile.New(b.layout, o.asJSON, s.LabelColumn().Categories, []string{s.Label})
		}
		o.pending = o.format.Append(o.pending, b.layout, b.rows, a.Outputs)
		o.last, o.predictions = batch{layout: b.layout}, a
		o.pendingRows, o.unknownOwners = o.pendingRows+len(b.rows), o.unknownOwners+a.Strangers
		o.truncatedTexts += a.Cut
		if o.buffering && !o.started && len(o.pending) < maxBufferedBytes {
			continue
		}
		if err := o.flush(); err != nil {
			return err
		}
	}
	return nil
}

// errWrite is wrapped by errors of the output.
var errWrite = errors.New("write the answers")

func (o *predictionWriter) flush() error {
	o.started = true
	if _, err := o.w.Write(o.pending); err != nil {
		return fmt.Errorf("%w: %w", errWrite, err)
	}
	if cap(o.pending) > maxBufferedBytes {
		o.pending = nil
	}
	o.pending, o.writtenRows, o.pendingRows = o.pending[:0], o.writtenRows+o.pendingRows, 0
	return nil
}

// writeAbortRow ends an output that has begun with a row that says so, for those who miss the exit
// code.
func (o *predictionWriter) writeAbortRow(err error) error {
	if !o.started {
		return err
	}
	if !errors.Is(err, errWrite) {
		last := predictionfile.Row{Error: "choir predict failed here; do not use this file: " +
			err.Error()}
		// the error at hand matters more than this one
		_, _ = o.w.Write(o.format.Append(nil, o.last.layout, []predictionfile.Row{last},
			o.predictions.Outputs))
	}
	hint := fmt.Sprintf("do not use the output, which has %s; score the file again",
		rowCount(o.writtenRows))
	if known, ok := errors.AsType[*usererr.Hinted](err); ok {
		hint = known.Hint + "; " + hint
	}
	return usererr.WithHint(err, hint)
}

func (o *predictionWriter) warn(t *cli.Terminal) {
	for _, note := range o.predictions.Notes {
		fmt.Fprintf(t.Err, "warning: %s\n", note)
	}
	encoderloader.WarnTruncated(t, o.truncatedTexts)
	if o.unknownOwners > 0 {
		fmt.Fprintf(t.Err, "warning: %s answered without a history: %s\n", rowCount(o.unknownOwners),
			o.scorer.unknownOwnerNote)
	}
}
