package tableimport

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/rowsfile"
	"choir.example/internal/data/importlog"
	"choir.example/internal/usererr"
	"choir.example/node"
	"choir.example/node/store"
)

// needsMatching reports whether the file's columns must select the table.
func (c *Command) needsMatching(all []store.Table) bool {
	return len(all) > 1 && c.Table == "" && c.Schema == "" && c.Labels == "" &&
		!rowsfile.IsImageFolder(c.File)
}

// pipeHeadBytes is how much of a pipe is read ahead to find its columns.
const pipeHeadBytes = 1 << 20

// bufferedPipe is a stream whose start has been read ahead.
type bufferedPipe struct{ *bufio.Reader }

func (bufferedPipe) Seek(int64, int) (int64, error) { return 0, errors.ErrUnsupported }

// importMatching imports the file into the tables whose columns it has.
func (c *Command) importMatching(
	ctx context.Context, t *cli.Terminal, h target, all []store.Table, file io.ReadSeeker,
	src node.Source,
) error {
	var head []byte
	whole := file
	if file != nil && (c.File == "-" || src.Size == 0) {
		pipe := bufferedPipe{bufio.NewReaderSize(file, pipeHeadBytes)}
		head, _ = pipe.Peek(pipeHeadBytes) // a pipe repeats its error at the next read
		whole = pipe
	}
	names, err := c.matchTables(ctx, t, h, all, head, src)
	if err == nil && len(names) > 1 && head != nil {
		err = usererr.Usage("cannot import standard input or a pipe into several tables",
			"save the rows to a file, and import the file")
	}
	switch {
	case err != nil && len(names) > 1: // the file is fine, but the command is ambiguous
		c.recordRejection(ctx, h, importlog.NotStored)
	case err != nil:
		c.recordRejection(ctx, h, importlog.OtherColumns)
	case len(names) == 1:
		err = c.withTable(names[0]).importToTable(ctx, t, h, all, whole, src)
	default:
		err = c.importToTables(ctx, t, h, all, names, src)
	}
	return cmp.Or(rowsfile.PipeError(file), err)
}

func (c Command) withTable(name string) *Command {
	c.Table = name
	return &c
}

// importToTables imports the file into each named table, and continues if one rejects it.
func (c *Command) importToTables(
	ctx context.Context, t *cli.Terminal, h target, all []store.Table, names []string,
	src node.Source,
) error {
	var failed []string
	for _, name := range names {
		// Each table gets its own reader, because a rejected upload may still be using the last one.
		file, err := c.open(ctx, &src)
		if err == nil {
			if file != nil {
				defer file.Close()
			}
			err = c.withTable(name).importToTable(ctx, t, h, all, file, src)
		}
		if ctx.Err() != nil {
			return fmt.Errorf("table %s: %w", name, cmp.Or(err, ctx.Err()))
		}
		if err != nil {
			failed = append(failed, name)
			printError(t, fmt.Errorf("table %s: %w", name, err))
		}
	}
	if failed == nil {
		return nil
	}
	return usererr.WithHint(fmt.Errorf("the import failed for %d of %d tables: %s", len(failed),
		len(names), strings.Join(failed, ", ")),
		"fix the cause, and import the file again with --table "+cli.ShellQuote(failed[0]))
}

// matchTables returns the names of the tables that should receive the file, and sets
// c.likelyTables. `head` is the start of a pipe, or nil for a file that can be opened again.
func (c *Command) matchTables(
	ctx context.Context, t *cli.Terminal, h target, all []store.Table, head []byte,
	src node.Source,
) ([]string, error) {
	var accepting, rejecting, similar, mismatches []string
	for _, table := range all {
		fit := c.fitOf(ctx, h, table, head, src)
		switch {
		case fit.mismatch != nil:
			mismatches = append(mismatches, fmt.Sprintf("table %s: %v", table.Name, fit.mismatch))
		case fit.accepted:
			accepting = append(accepting, table.Name)
		default:
			rejecting = append(rejecting, table.Name)
		}
		if fit.similar {
			similar = append(similar, table.Name)
		}
	}
	names := accepting
	if c.AllTables || accepting == nil {
		names = slices.Concat(accepting, rejecting)
	}
	// A node whose schema was replaced before its first import still has a default table.
	if s, _ := h.Schema(ctx); s != nil && !c.AllTables && len(names) != 1 {
		names = []string{s.Name}
	}
	c.likelyTables = names
	switch {
	case len(names) == 0:
		c.likelyTables = similar
		return nil, usererr.WithHint(fmt.Errorf("%s matches none of the node's tables; %s", src.Name,
			strings.Join(mismatches, "; ")), "correct the file, or choose a table with --table")
	case len(names) > 1 && !c.AllTables:
		err := fmt.Errorf("%s has the columns of several tables: %s", src.Name, strings.Join(names, ", "))
		return names, usererr.WithHint(usererr.WithKind(err, importlog.NotStored),
			"choose a table with --table, or add --all-tables")
	case len(names) > 1 && (c.Positive != "" && c.PositiveTable == "" || c.BadRows != ""):
		return names, usererr.Usage("--positive and --bad-rows apply to a single table",
			"import the file into each table with --table; a table remembers --positive")
	case c.AllTables:
		for _, why := range mismatches {
			fmt.Fprintln(t.Err, "note: skipping", why)
		}
	}
	return names, nil
}
