package predictcmd

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/predictionfile"
	"choir.example/cmd/choir/internal/rowsfile"
	"choir.example/internal/data/dialects"
	"choir.example/internal/data/readers"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
	"choir.example/internal/predict/scoring"
	"choir.example/internal/usererr"
)

// batch holds consecutive rows of an input file.
type batch struct {
	layout dialects.Layout
	rows   []predictionfile.Row
	values []schemas.Row       // parsed values of the valid rows
	ids    scoring.Identifiers // of the valid rows
	routes []*route            // route of each valid row, if there is a router
	cells  []string            // raw cells of all rows
	last   bool                // see scoring.Request.Last
	bytes  int                 // memory that the cells use, in bytes
}

const (
	maxBatchBytes   = 256 << 10 // maximum total size of the cells in a batch
	cellOverhead    = 16        // bytes of memory used by an empty cell
	maxBadRowsShown = 20        // maximum number of bad rows listed on standard error
)

// batcher splits the rows of an input file into batches for prediction. It also collects the rows
// that fail validation, which the file reader passes to the Take method.
type batcher struct {
	t          *cli.Terminal
	path       string
	name       string
	schema     *schemas.Schema
	router     *shopRouter
	maxRows    int // maximum rows per batch
	batches    chan batch
	spare      chan batch      // written batches, whose memory the next ones reuse
	done       <-chan struct{} // closed when the consumer stops reading batches
	meter      *cli.Meter
	countsRows bool // true if the progress meter counts rows rather than bytes

	file          readers.Scoring
	next          batch
	ids           [][]string // the identifiers of the next batch, parallel to file.Identifiers
	rows, badRows int
	firstBad      error
	pending       []unknownValue // values in the current row that are unknown to the model
	unknownValues []unknownValue // the first unknown value of each column
	absent        []string       // input columns that the file lacks
	complete      bool           // whether the whole file was read; valid once batches is closed
}

// unknownValue describes the values in one column that are unknown to the model. It records the
// first such value, and the number of affected rows.
type unknownValue struct {
	column, reason, treatedAs string
	line, rows                int
}

func newBatcher(t *cli.Terminal, path string, s *scorer) *batcher {
	b := &batcher{t: t, path: path, name: filepath.Base(path), schema: s.Schema, router: s.router,
		maxRows: scoring.MaxBatchRows(s.Schema), batches: make(chan batch, 1),
		spare: make(chan batch, 2)}
	if path == "-" {
		b.name = "standard input"
	}
	b.file.Spellings = s.Spellings
	if s.Logs || s.router != nil {
		b.file.Identifiers = s.Identifiers
		b.ids = make([][]string, len(s.Identifiers))
	}
	if !s.Refuses {
		b.file.Unknown = func(column, why, taken string) {
			if !slices.ContainsFunc(b.pending, func(u unknownValue) bool { return u.column == column }) {
				b.pending = append(b.pending, unknownValue{column: column, reason: why, treatedAs: taken})
			}
		}
	}
	return b
}

// read sends the file's rows to b.batches and then closes the channel. On success it sends at least
// one batch, even if that is empty.
func (b *batcher) read(
	ctx context.Context, file io.ReadSeeker, size int64, kind readers.Format, how readers.CSV,
) (validate.Skipped, error) {
	defer close(b.batches)
	b.done = ctx.Done()
	b.meter = cli.NewMeter(b.t.Err, "reading "+b.name)
	defer b.meter.Finish()
	head := readHead(b.path)
	from := file
	// Workbooks and Parquet files are not read sequentially, so show progress in rows.
	b.countsRows = size == 0 || bytes.HasPrefix(head, []byte("PK")) ||
		bytes.HasPrefix(head, []byte("PAR1"))
	if !b.countsRows {
		from = cli.WithProgress(file, size, b.meter)
	}
	skipped, err := kind.ReadForScoring(from, b.name, b.schema, how, &b.file,
		func(line int, row schemas.Row) error { return b.addValidRow(ctx, line, row) })
	if cut, ok := errors.AsType[*rowsfile.CutPipeError](rowsfile.PipeError(file)); ok {
		return skipped, usererr.WithHint(cut, cut.Advice)
	}
	if err == nil {
		b.absent = skipped.Absent
		err = b.send()
		b.complete = err == nil
		return skipped, err
	}
	if hint := rowsHint(err, b.schema); hint != "" {
		err = usererr.WithHint(err, hint)
	}
	return skipped, err
}

func (b *batcher) addValidRow(ctx context.Context, line int, row schemas.Row) error {
	if r := b.router; r != nil {
		to, err := r.choose(ctx, line, b.file.CellText(b.schema, r.column))
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if err != nil {
			return b.Take(validate.NewBadRow(b.name, line, validate.CellError{Err: err}))
		}
		b.next.routes = append(b.next.routes, to)
	}
	for _, u := range b.pending {
		at := slices.IndexFunc(b.unknownValues,
			func(old unknownValue) bool { return old.column == u.column })
		if at < 0 {
			at, u.line = len(b.unknownValues), line
			b.unknownValues = append(b.unknownValues, u)
		}
		b.unknownValues[at].rows++
	}
	b.next.values = append(b.next.values, row)
	for k, id := range b.file.IDs {
		b.ids[k] = append(b.ids[k], id)
	}
	return b.add("")
}

// Take records a row that failed validation and adds it to the batch with its error.
func (b *batcher) Take(bad *validate.BadRow) error {
	b.badRows, b.firstBad = b.badRows+1, cmp.Or(b.firstBad, error(bad))
	if b.badRows <= maxBadRowsShown {
		fmt.Fprintf(b.t.Err, "no prediction: %s\n", bad.Error())
	}
	var reasons []string
	for _, f := range bad.CellErrors() {
		if f.Column == "" {
			reasons = append(reasons, f.Err.Error())
		} else {
			reasons = append(reasons, fmt.Sprintf("column %s: %v", f.Column, f.Err))
		}
	}
	return b.add(strings.Join(reasons, "; "))
}

// add appends the current row to the next batch, and sends the batch if it is full. The reason
// argument is the row's validation error, or "" for a valid row.
func (b *batcher) add(reason string) error {
	n, from := &b.next, len(b.next.cells)
	n.cells = append(n.cells, b.file.Cells...)
	n.rows = append(n.rows, predictionfile.Row{Cells: slices.Clip(n.cells[from:]), Error: reason})
	for _, cell := range b.file.Cells {
		n.bytes += cellOverhead + len(cell)
	}
	b.rows, b.pending = b.rows+1, b.pending[:0]
	if len(n.rows) < b.maxRows && n.bytes < maxBatchBytes {
		return nil
	}
	return b.send()
}

func (b *batcher) send() error {
	full := b.next
	full.layout = b.file.Layout
	var old batch
	select {
	case old = <-b.spare:
	default:
	}
	b.next = batch{rows: emptied(old.rows, len(full.rows)),
		cells: emptied(old.cells, len(full.cells)), values: emptied(old.values, len(full.rows))}
	full.ids = scoring.Identifiers{}
	for k, texts := range b.ids {
		if len(texts) > 0 {
			name := b.file.Identifiers[k].Name
			full.ids[name] = texts
			b.ids[k] = emptied(old.ids[name], len(texts))
		}
	}
	if b.countsRows {
		b.meter.Count(int64(b.rows), 0, "rows")
	}
	select {
	case b.batches <- full:
		return nil
	case <-b.done:
		return context.Canceled
	}
}

// emptied returns a slice with room for n elements, in the memory of `old` if possible.
func emptied[T any](old []T, n int) []T {
	clear(old) // the rows of the file must not stay alive
	return slices.Grow(old[:0], n)
}

// recycle hands back a batch that is no longer used.
func (b *batcher) recycle(written batch) {
	select {
	case b.spare <- written:
	default:
	}
}

// warn prints a summary, for the whole file, of the rows and values that were skipped or replaced.
func (b *batcher) warn(skipped validate.Skipped) {
	if more := b.badRows - maxBadRowsShown; more > 0 {
		fmt.Fprintf(b.t.Err, "no prediction: %d more rows\n", more)
	}
	if len(skipped.Absent) > 0 {
		fmt.Fprintf(b.t.Err, "warning: these input columns are absent and are treated as missing "+
			"values: %s\n",
			strings.Join(skipped.Absent, ", "))
	}
	for _, c := range b.schema.Columns {
		if c.Name != b.schema.Label && slices.Contains(skipped.Absent, c.Since) &&
			!slices.Contains(skipped.Absent, c.Name) {
			fmt.Fprintf(b.t.Err, "warning: dates in column %s are treated as missing, because they are "+
				"measured from the absent column %s\n", c.Name, c.Since)
		}
	}
	rowsfile.PrintSkipped(b.t, validate.Skipped{Warnings: skipped.Warnings,
		SeparatorWarnings: skipped.SeparatorWarnings})
	for _, u := range b.unknownValues[:min(len(b.unknownValues), maxBadRowsShown)] {
		fmt.Fprintf(b.t.Err, "warning: %s:%d: column %s: %s; %s", b.name, u.line, u.column, u.reason,
			u.treatedAs)
		if u.rows > 1 {
			fmt.Fprintf(b.t.Err, " (%d such rows)", u.rows)
		}
		fmt.Fprintln(b.t.Err)
	}
	if more := len(b.unknownValues) - maxBadRowsShown; more > 0 {
		fmt.Fprintf(b.t.Err, "warning: %d more columns have values that are unknown to the model\n", more)
	}
}
