package tableimport

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/localnode"
	"choir.example/cmd/choir/internal/rowsfile"
	"choir.example/internal/data/importlog"
	"choir.example/internal/data/readers"
	"choir.example/internal/data/schemas"
	"choir.example/internal/present/format"
	"choir.example/internal/usererr"
	"choir.example/node"
)

// importCombined imports a file that has the rows of several shops. Each shop's node reads the
// whole file and selects that shop's rows with a filter. Each node's import is atomic. If the file
// lacks the column that identifies the shop, the whole file goes to one shop.
func (c *Command) importCombined(ctx context.Context, t *cli.Terminal) (err error) {
	if _, err := c.source(); err != nil {
		return err
	}
	if c.Labels != "" || rowsfile.IsImageFolder(c.File) {
		return c.importWhole(ctx, t)
	}
	info, err := os.Stat(c.File)
	if c.File == "-" || err == nil && info.Mode()&os.ModeNamedPipe != 0 {
		return usererr.Usage("cannot import a combined file from standard input or a pipe, because "+
			"each shop must read the whole file", "save the rows to a file, and import the file")
	}
	each, err := c.forEachShop(t)
	if err != nil {
		return err
	}
	counts, err := countValuesAtAnyShop(ctx, t, each)
	switch {
	case errors.Is(err, readers.ErrNoColumn), len(counts) == 1 && counts[""] > 0:
		return c.importWhole(ctx, t)
	case err != nil:
		for _, one := range each {
			one.likelyTables = each[0].likelyTables
			one.recordRejectionAtNode(ctx, t, importlog.KindOf(err))
		}
		return importHint(TableHint(err))
	}
	err = importEach(ctx, t, each)
	if c.combined == nil {
		if err == nil {
			noteOtherRows(t, `the node's "rows" setting`, each[0].Filter, counts)
		}
		return err
	}
	if c.Node != "" && err == nil {
		noteOtherRows(t, "--node", each[0].Filter, counts)
	}
	unknown := c.combined.CheckUnlisted(c.File, counts)
	if err != nil && unknown != nil {
		printError(t, unknown)
	}
	return cmp.Or(err, unknown)
}

func (c *Command) importWhole(ctx context.Context, t *cli.Terminal) error {
	if err := c.chooseShop(t); err != nil {
		return err
	}
	return c.importToNode(ctx, t)
}

// nodeFilter returns the filter in the node's own configuration, such as that of a moved shop.
func (c *Command) nodeFilter() *readers.Filter {
	file, _ := c.ReadConfig() // the import reports this error
	return (*readers.Filter)(file.Rows)
}

// forEachShop returns an import command for each shop that should receive rows from the file.
func (c *Command) forEachShop(t *cli.Terminal) (each []*Command, _ error) {
	if c.combined == nil {
		one := *c
		one.Filter = c.nodeFilter()
		return []*Command{&one}, nil
	}
	for _, s := range c.combined.Shops {
		if s.Rows == nil || c.Node != "" && !strings.EqualFold(s.Name, c.Node) {
			continue
		}
		one := *c
		one.Node, one.Filter = s.Name, s.Rows
		if to := one.MovedTo(); to != "" && c.Node == "" {
			fmt.Fprintf(t.Err, "note: skipping shop %s, which has moved; import its rows on the machine "+
				"of %s\n", s.Name, to)
			continue
		}
		if err := one.chooseShop(t); err != nil {
			return nil, err
		}
		if one.hasLeft() {
			fmt.Fprintf(t.Err, "note: skipping shop %s, which has left the federation\n", s.Name)
			continue
		}
		each = append(each, &one)
	}
	if each == nil {
		return nil, errors.New("no shop can receive the rows of this file; nothing was imported")
	}
	return each, nil
}

func (c *Command) hasLeft() bool {
	file, err := c.ReadConfig()
	if err != nil {
		// Assume that the node has not left the federation. The configuration error is reported
		// later, when the file is imported into this node.
		return false
	}
	left, _ := node.HasLeft(file.Dir)
	return left != nil
}

// countValuesAtAnyShop counts how many of the file's rows belong to each shop. Reading the file
// needs a schema and format options, which any shop's node can supply. The function therefore tries
// the nodes in turn, until one succeeds or the file itself proves invalid.
func countValuesAtAnyShop(
	ctx context.Context, t *cli.Terminal, each []*Command,
) (_ map[string]int, first error) {
	for _, one := range each {
		counts, err := one.CountValues(ctx, t)
		if err == nil || errors.As(err, new(fileError)) {
			return counts, err
		}
		first = cmp.Or(first, err)
	}
	return nil, first
}

// fileError is an error in the file itself, so the import would fail on every node.
type fileError struct{ error }

func (e fileError) Unwrap() error { return e.error }

// CountValues counts the file's rows for each value of the filter column. It reads the file with
// the same options as the node. With --bad-rows, it also lists the bad rows of all shops.
func (c *Command) CountValues(ctx context.Context, t *cli.Terminal) (map[string]int, error) {
	schema, src, err := c.nodeReadOptions(ctx, t)
	if err != nil {
		return nil, err
	}
	counts, err := c.countValues(ctx, t, schema, src)
	if err != nil {
		return nil, fileError{err}
	}
	return counts, nil
}

// nodeReadOptions returns the schema and the format options with which the node reads the file.
func (c *Command) nodeReadOptions(
	ctx context.Context, t *cli.Terminal,
) (schema *schemas.Schema, src node.Source, err error) {
	if src, err = c.source(); err != nil {
		return nil, src, err
	}
	h, done, err := c.OpenData(ctx, t)
	if err != nil {
		return nil, src, err
	}
	defer func() { err = errors.Join(err, done()) }()
	c.Table = localnode.ResolveTable(ctx, h, c.Table)
	// Discard the notes about the choice of table, because the import itself will print them.
	quiet := &cli.Terminal{Out: io.Discard, Err: io.Discard}
	one := *c
	if one.Table, err = c.tableForCounting(ctx, quiet, target{Controller: h}, src); err != nil {
		return nil, src, err
	}
	if _, schema, err = one.chooseTable(ctx, quiet, target{Controller: h}.dryRun()); err != nil {
		return nil, src, err
	}
	src, err = withStoredDialect(ctx, h, schema.Name, src)
	return schema, src, err
}

// tableForCounting returns the name of one table that will receive the file.
func (c *Command) tableForCounting(
	ctx context.Context, t *cli.Terminal, h target, src node.Source,
) (string, error) {
	all, err := h.Tables(ctx)
	if err != nil || !c.needsMatching(all) {
		return c.Table, err
	}
	names, err := c.matchTables(ctx, t, h, all, nil, src)
	if err != nil {
		return "", err
	}
	return names[0], nil
}

func (c *Command) countValues(
	ctx context.Context, t *cli.Terminal, schema *schemas.Schema, src node.Source,
) (counts map[string]int, err error) {
	file, err := src.CSV.Open(c.File, schema)
	if err != nil {
		return nil, usererr.FileError("data", err)
	}
	defer file.Close()
	counts, src.CSV.Filter = map[string]int{}, nil
	err = src.Format.ColumnOf(file, src.Name, schema, src.CSV, c.Filter.Column,
		func(_ int, value string) error {
			counts[value]++
			return ctx.Err()
		})
	if c.BadRows != "" && !errors.Is(err, readers.ErrNoColumn) {
		err = cmp.Or(c.listBadRows(t, file, schema, src), err)
	}
	return counts, err
}

// importEach runs the imports one after another, and continues if one fails.
func importEach(ctx context.Context, t *cli.Terminal, each []*Command) error {
	var failed []string
	for _, one := range each {
		// The --bad-rows file was already written for all shops when the rows were counted. Do not
		// write it again for each shop.
		one.BadRows = ""
		err := one.importToNode(ctx, t)
		if len(each) == 1 || ctx.Err() != nil {
			return cmp.Or(err, ctx.Err())
		}
		if err != nil {
			failed = append(failed, one.Node)
			printError(t, fmt.Errorf("node %s: %w", one.Node, err))
		}
	}
	if failed == nil {
		return nil
	}
	return usererr.WithHint(fmt.Errorf("the import failed for %d of %d nodes: %s", len(failed),
		len(each),
		strings.Join(failed, ", ")), "fix the cause, and import the file again with --node "+failed[0])
}

// printError prints an error that does not end the command.
func printError(t *cli.Terminal, err error) {
	fmt.Fprintf(t.Err, "choir: error: %s\n", err)
	if hinted, ok := errors.AsType[*usererr.Hinted](err); ok {
		fmt.Fprintf(t.Err, "hint: %s\n", hinted.Hint)
	}
}

// noteOtherRows prints how many of the file's rows were not imported because they do not belong to
// the selected shop. `by` names the flag or setting that selects it.
func noteOtherRows(t *cli.Terminal, by string, filter *readers.Filter, counts map[string]int) {
	others := 0
	for value, rows := range counts {
		if !slices.Contains(filter.Values, value) {
			others += rows
		}
	}
	if others > 0 {
		fmt.Fprintf(t.Err, "note: %s selects one shop, so choir skipped %s with another value in "+
			"column %s\n",
			by, format.Count(others, "row"),
			filter.Column)
	}
}
