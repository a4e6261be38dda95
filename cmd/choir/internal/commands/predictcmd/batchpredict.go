package predictcmd

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/encoderloader"
	"choir.example/cmd/choir/internal/predictionfile"
	"choir.example/cmd/choir/internal/rowsfile"
	"choir.example/internal/data/datasets"
	"choir.example/internal/data/dialects"
	"choir.example/internal/data/readers"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
	"choir.example/internal/eval/skew"
	"choir.example/internal/predict/predictor"
	"choir.example/internal/predict/scoring"
	"choir.example/internal/present/format"
	"choir.example/internal/usererr"
	"choir.example/model/task"
)

// isRowsFile reports whether a command-line argument names a data file, as opposed to a KEY=VALUE
// pair or an image.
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

// hasTableExtension reports whether a command-line argument names an existing file with a data file
// extension, such as .csv.
func hasTableExtension(word string) bool {
	extension := filepath.Ext(strings.TrimSuffix(strings.ToLower(word), ".gz"))
	return cli.Exists(word) && slices.Contains(
		[]string{".csv", ".tsv", ".txt", ".jsonl", ".json", ".xlsx", ".parquet"}, extension)
}

// readHead returns the first four bytes of a regular file. It returns nil for anything else, so
// that it never consumes data from a pipe.
func readHead(path string) []byte {
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() {
		return nil
	}
	file, err := os.Open(path)
	if err != nil {
		return nil
	}
	defer file.Close()
	// A read error is ignored here, because it is reported later, when the whole file is read.
	head, _ := io.ReadAll(io.LimitReader(file, 4))
	return head
}

// scoreFile runs batch prediction: it writes each row of a data file together with its prediction.
func (c *Command) scoreFile(ctx context.Context, t *cli.Terminal, path string) error {
	kind, how, err := c.ReadOptions(c.Format)
	if err != nil {
		return err
	}
	if err := checkPaths(path, t.Out); err != nil {
		return err
	}
	s, err := c.scorer(ctx, t, path)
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
	out := &predictionWriter{w: cli.Data(t.Out), scorer: s, asJSON: c.JSON(), buffering: size > 0,
		sampler: skew.NewSampler(s.Schema), lacksHistory: c.isModelFile(), asIs: c.AsIs,
		refused: map[string]int{}, mayLog: !c.NoLog && s.mayLog()}
	var skipped validate.Skipped
	g, both := errgroup.WithContext(ctx)
	stop := context.AfterFunc(both, func() { file.Close() }) // interrupts a blocked read from a pipe
	g.Go(func() (err error) {
		skipped, err = in.read(both, file, size, kind, how)
		return err
	})
	g.Go(func() error { return out.writeAll(both, in) })
	err = g.Wait()
	stop()
	if err == nil {
		err = out.flush()
	}
	if err != nil {
		return out.writeAbortRow(interruptedError(ctx, err))
	}
	for _, reason := range slices.Sorted(maps.Keys(out.refused)) {
		fmt.Fprintf(t.Err, "no prediction: %s: %s\n", rowCount(out.refused[reason]), reason)
	}
	in.warn(skipped)
	out.warn(t)
	out.noteSkew(t, in.name)
	printLogCounts(t.Err, s.finishLog(ctx), s.Identifiers)
	for _, rows := range out.refused {
		in.badRows += rows
	}
	return c.printSummary(t, in, s)
}

// checkPaths rejects an input file that does not exist or is also the output. It runs first, so
// that the command fails before it waits for a node.
func checkPaths(path string, out io.Writer) error {
	if path == "-" {
		return nil
	}
	info, err := os.Stat(path)
	if err != nil {
		return usererr.FileError("data", err)
	}
	if file, ok := cli.Data(out).(*os.File); ok && info.Mode().IsRegular() {
		if own, err := file.Stat(); err == nil && os.SameFile(info, own) {
			return usererr.Usage(path+" is both the input and the output",
				"write the output to a different file")
		}
	}
	return nil
}

func (c *Command) scorer(ctx context.Context, t *cli.Terminal, path string) (*scorer, error) {
	switch {
	case !c.isModelFile() && c.Schema != "":
		return nil, usererr.Usage("--schema applies only to a model file",
			"a node uses its table's schema; to change that schema, run choir data schema FILE")
	case !c.isModelFile():
		return c.shopScorer(ctx, t, path)
	}
	s, err := c.fileScorer()
	if err != nil || c.Schema == "" {
		return s, err
	}
	table, err := rowsfile.ReadTableSchema(c.Schema)
	if err != nil {
		return nil, err
	}
	s.Schema = scoring.WithTableOptions(s.Schema,
		table.WithZone(cmp.Or(table.Zone(), s.Schema.Zone())))
	return s, nil
}

// rememberedDialect returns the format options for reading a data file. They are based on the
// options of the files that were imported earlier.
//
// It never returns an empty Dialect. The file reader would take that to mean that nothing was
// imported yet, and would then reject even unambiguous decimal commas.
func rememberedDialect(remembered *dialects.Dialect) *dialects.Dialect {
	d := *cmp.Or(remembered, &dialects.Dialect{ArrowZones: true})
	if d == (dialects.Dialect{}) {
		d.Separator = ","
	}
	return &d
}

// openRows opens a file, a directory or standard input, and returns its size. The size is 0 for a
// pipe or a directory.
func openRows(
	ctx context.Context, path string, how *readers.CSV, s *schemas.Schema,
) (io.ReadSeekCloser, int64, error) {
	if path == "-" && cli.IsTerminal(os.Stdin) {
		return nil, 0, usererr.Usage("expected rows on standard input, but it is a terminal",
			"pipe the rows into the command: cat rows.csv | choir predict MODEL -")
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

// printSummary prints the number of scored rows. It returns an error if there were more bad rows
// than --skip-bad allows.
func (c *Command) printSummary(t *cli.Terminal, in *batcher, s *scorer) error {
	if scored := in.rows - in.badRows; s.router == nil || scored == 0 {
		fmt.Fprintf(t.Err, "scored %s with %s\n", rowCount(scored), s.source)
	} else {
		s.router.printSummary(t.Err)
	}
	if in.badRows <= c.SkipBad {
		return nil
	}
	hint := "rows without a prediction stay in the output, with the reason in the last column; add " +
		"--skip-bad N to allow up to N such rows"
	if specific := rowsHint(in.firstBad, s.Schema); specific != "" {
		hint = specific + "; " + hint
	}
	return usererr.WithHint(fmt.Errorf("%d of %s got no prediction",
		in.badRows, rowCount(in.rows)), hint)
}

func rowCount(n int) string { return format.Plural(fmt.Sprint(n), "row", "rows") }

// rowsHint returns a hint for an error in a data file, or "" if there is none.
func rowsHint(err error, s *schemas.Schema) string {
	const renamed = "if the file uses a different name for a column, add that name to the column's " +
		"aliases in the table's schema (for a model file, pass that schema with --schema)"
	onlyText := len(s.Columns) == 2 &&
		slices.ContainsFunc(s.Columns, func(c schemas.Column) bool { return c.Kind == schemas.Text })
	switch history := schemas.PurchaseHistory(s); {
	case errors.Is(err, validate.ErrOtherRows) && s.Problem().UsesLog():
		return fmt.Sprintf("the file needs the column %s for next baskets, or %s for the items that go "+
			"with others; %s", history.By, history.Name, renamed)
	case errors.Is(err, validate.ErrOtherRows) && onlyText:
		return "for a file with one text per line and no header, add --format text"
	case errors.Is(err, validate.ErrOtherRows):
		return "check that this is the right file for the model; if it is, add --as-is to treat the " +
			"absent columns as missing values; " +
			renamed
	case errors.Is(err, validate.ErrMissingColumn):
		return renamed
	}
	return rowsfile.ScoringHint(err)
}

// predictionWriter scores batches and writes the rows with their predictions.
type predictionWriter struct {
	w       io.Writer
	scorer  *scorer
	sampler *skew.Sampler
	asJSON  bool
	asIs    bool
	mayLog  bool // whether a node may log the predictions
	// buffering is true if the first write is delayed until maxBufferedBytes of output are pending.
	buffering bool

	format         predictionfile.Format
	last           batch               // holds only the layout of the last batch
	predictions    scoring.Predictions // predictions for the last batch
	pending        []byte              // output not yet written
	pendingRows    int                 // number of rows in the pending output
	writtenRows    int                 // number of rows already written
	started        bool                // whether any bytes were written
	unknownOwners  int
	truncatedTexts int            // texts that an encoder truncated
	notes          []string       // warnings of all batches
	refused        map[string]int // the number of rows that nodes refused, by reason
	skewed         []skew.Finding // findings that did not stop the file
	lacksHistory   bool           // true while a model file has received none of its history features
}

// maxBufferedBytes is the amount of output that is buffered before the first write. Some errors are
// detected only at the end of the input; with buffering, they leave no partial output.
const maxBufferedBytes = 2 << 20

// writeAll scores all batches. A node logs only the first prediction for a row, so rows that may be
// logged are held back until the whole file has been read and has passed the check of skew. Any
// other file is held back while it fits in maxHeldBytes, so that a refused one leaves no output.
func (o *predictionWriter) writeAll(ctx context.Context, in *batcher) error {
	held := &heldBatches{from: in}
	defer held.close()
	write := func(b batch) error { return o.write(ctx, b) }
	for b := range in.batches {
		o.sampler.Add(b.values)
		if o.mayLog || o.buffering && !held.isMemoryFull() {
			if err := held.add(b); err != nil {
				return err
			}
			continue
		}
		if err := held.release(write); err != nil {
			return err
		}
		if err := write(b); err != nil {
			return err
		}
		in.recycle(b)
	}
	if !in.complete {
		return nil // the reader returns the error
	}
	if err := o.checkSkew(ctx, in); err != nil {
		return err
	}
	meter := cli.NewMeter(in.t.Err, "scoring "+in.name)
	defer meter.Finish()
	return held.release(func(b batch) error {
		meter.Count(int64(o.writtenRows+o.pendingRows), int64(in.rows), "rows")
		return write(b)
	})
}

func (o *predictionWriter) write(ctx context.Context, b batch) error {
	a, err := o.scorer.scoreBatch(ctx, b)
	if err = cmp.Or(ctx.Err(), err); err != nil {
		return err
	}
	if o.format == nil {
		s := o.scorer.Schema
		o.format = predictionfile.New(b.layout, o.asJSON, s.LabelColumn().Categories, []string{s.Label})
	}
	o.pending = o.format.Append(o.pending, b.layout, b.rows, o.withoutRefused(b, a))
	o.last = batch{layout: b.layout}
	o.predictions = a
	o.pendingRows += len(b.rows)
	o.unknownOwners += a.Strangers
	o.truncatedTexts += a.Cut
	o.notes = mergeNotes(o.notes, a.Notes)
	o.lacksHistory = o.lacksHistory && datasets.LackHistory(o.scorer.Schema, b.values)
	if o.lacksHistory && len(b.values) > 0 && o.scorer.Schema.Problem().IsForecast() && !o.asIs {
		return usererr.WithHint(errors.New("a model file has no earlier rows to forecast from"),
			"predict with a node, or add the history features as columns; for new items, add --as-is")
	}
	if o.buffering && !o.started && len(o.pending) < maxBufferedBytes {
		return nil
	}
	return o.flush()
}

// withoutRefused gives the rows that the node has refused their errors, and returns the outputs of
// the others.
func (o *predictionWriter) withoutRefused(b batch, a scoring.Predictions) []task.Tensor {
	if len(a.Refused) == 0 {
		return a.Outputs
	}
	var kept []task.Tensor
	for _, output := range a.Outputs {
		kept = append(kept, task.Tensor{Name: output.Name, Width: output.Width})
	}
	left := slices.Clone(a.Outputs)
	scored := 0
	for i := range b.rows {
		if b.rows[i].Error != "" {
			continue
		}
		reason := a.Refused[scored]
		scored++
		into := kept
		if reason != "" {
			b.rows[i].Error = reason
			o.refused[reason]++
			into = make([]task.Tensor, len(kept))
		}
		for k := range left {
			moveRow(&into[k], &left[k])
		}
	}
	return kept
}

var dateInNote = regexp.MustCompile(`\d{4}-\d\d-\d\d( \d\d:\d\d)?`)

// mergeNotes adds a batch's new warnings. Of those that differ only in a date, it keeps the latest.
func mergeNotes(all, batch []string) []string {
	for _, note := range batch {
		at := slices.IndexFunc(all, func(old string) bool {
			return dateInNote.ReplaceAllString(old, "") == dateInNote.ReplaceAllString(note, "")
		})
		if at < 0 {
			all = append(all, note)
		} else {
			all[at] = max(all[at], note)
		}
	}
	return all
}

// errWrite is wrapped by errors from writing the output.
var errWrite = errors.New("write predictions")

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

// writeAbortRow appends an error row if output has already been written, so that consumers who
// ignore the exit code still notice the failure. It returns err with a hint.
func (o *predictionWriter) writeAbortRow(err error) error {
	if !o.started {
		return err
	}
	if !errors.Is(err, errWrite) {
		last := predictionfile.Row{Error: "choir predict failed here; do not use this file: " +
			err.Error()}
		// Ignore write errors, because the original error is more important.
		_, _ = o.w.Write(o.format.Append(nil, o.last.layout, []predictionfile.Row{last},
			o.predictions.Outputs))
	}
	hint := fmt.Sprintf("do not use the incomplete output (%s); score the file again",
		rowCount(o.writtenRows))
	if known, ok := errors.AsType[*usererr.Hinted](err); ok {
		hint = known.Hint + "; " + hint
	}
	return usererr.WithHint(err, hint)
}

func (o *predictionWriter) warn(t *cli.Terminal) {
	if o.lacksHistory && !o.scorer.Schema.Problem().IsForecast() {
		fmt.Fprintf(t.Err, "warning: %s\n", predictor.NoHistory)
	}
	for _, note := range o.notes {
		fmt.Fprintf(t.Err, "warning: %s\n", note)
	}
	encoderloader.WarnTruncated(t, o.truncatedTexts)
	if o.unknownOwners > 0 {
		fmt.Fprintf(t.Err, "warning: %s scored without a customer history: %s\n",
			rowCount(o.unknownOwners),
			o.scorer.unknownOwnerNote)
	}
}
