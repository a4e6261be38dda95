package datacmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"unicode/utf8"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/localnode"
	"choir.example/cmd/choir/internal/rowsfile"
	"choir.example/cmd/choir/internal/tableimport"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/unavailable"
	"choir.example/internal/predict/predictor"
	"choir.example/internal/present/format"
	"choir.example/internal/usererr"
	"choir.example/node"
)

// unavailableCommand implements `choir data unavailable`.
type unavailableCommand struct {
	localnode.Flag
	cli.OutputFlag
	Action string   `arg:"" optional:"" enum:"list,add,remove,set,clear" default:"list" help:"One of list, add, remove, set and clear. Default: list." placeholder:"ACTION"`
	Items  []string `arg:"" optional:"" sep:"none" help:"The items, named as in data files." placeholder:"ITEM"`
	File   string   `help:"Read the items from this file, one per line; - is standard input." placeholder:"FILE"`
	tableimport.TableFlag
}

// Help returns the detailed text for --help.
func (unavailableCommand) Help() string {
	return `No recommender on the table offers a listed item. A change applies at once, and lasts across restarts
and releases. The list may name any item. Products that the table's catalogue makes unavailable are
not on it, and only an import brings them back.
The action set replaces the whole list: choir data unavailable set --file sold-out.txt. See
docs/reference/predictions.md.

Example: choir data unavailable add 85123A 22423`
}

// ChooseNode defaults to the first shop only for listing.
func (c *unavailableCommand) ChooseNode(t *cli.Terminal) error {
	if c.Action != "list" {
		return c.Flag.ChooseNode(t)
	}
	return c.ChooseFirst(t)
}

// Run shows or changes a table's list of unavailable items.
func (c *unavailableCommand) Run(ctx context.Context, t *cli.Terminal) (err error) {
	items, err := c.readItems(ctx)
	if err != nil {
		return err
	}
	names := []unavailable.Name{}
	for _, item := range items {
		names = append(names, unavailable.Name(item))
	}
	change := map[string]unavailable.Change{"add": {Add: names}, "remove": {Remove: names},
		"set": {Set: names}, "clear": {Set: names}}[c.Action]
	h, done, err := c.OpenData(ctx, t)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, done()) }()
	h = h.Table(localnode.ResolveTable(ctx, h, c.Table))
	list, err := h.ChangeUnavailable(ctx, change)
	if err != nil {
		return tableimport.TableHint(err)
	}
	warnOfUnknownItems(ctx, t, h, items)
	noteCatalogue(ctx, t, h, list)
	switch {
	case c.JSON():
		return cli.PrintJSON(t.Out, list)
	case c.Action != "list":
		_, err = fmt.Fprintln(t.Out, format.Count(len(list.Items), "unavailable item"))
	case len(list.Items) == 0:
		fmt.Fprintln(t.Err, "choir: the list is empty")
	default:
		_, err = fmt.Fprintln(cli.Data(t.Out), strings.Join(list.Items, "\n"))
	}
	return err
}

// readItems returns the items from the command line and from the file.
func (c *unavailableCommand) readItems(ctx context.Context) ([]string, error) {
	given, needed := len(c.Items) > 0 || c.File != "", c.Action != "list" && c.Action != "clear"
	switch {
	case given && !needed:
		return nil, usererr.Usage(c.Action+" takes no items", "use add, remove or set")
	case needed && !given:
		return nil, usererr.Usage(c.Action+" needs items", "name them, or pass --file FILE")
	case c.File == "":
		return c.Items, nil
	}
	file, _, err := rowsfile.OpenOrPipe(ctx, c.File)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	text, err := io.ReadAll(file)
	if cut, ok := errors.AsType[*rowsfile.CutPipeError](err); ok {
		return nil, usererr.WithHint(cut, "the list is unchanged; end each item with a line break, or "+
			"empty the list with choir data unavailable clear")
	}
	if err == nil && !utf8.Valid(text) {
		err = fmt.Errorf("%s is not a text file in UTF-8", c.File)
	}
	lines := strings.Split(strings.TrimPrefix(string(text), "\ufeff"), "\n")
	blank := func(line string) bool { return strings.TrimSpace(line) == "" }
	return append(slices.DeleteFunc(lines, blank), c.Items...), err
}

// noteCatalogue says how many unavailable items are not on the list.
func noteCatalogue(ctx context.Context, t *cli.Terminal, h *node.Controller, list *unavailable.List) {
	sum, _ := h.Catalogue(ctx) // an error only costs the note
	if more := sum.Unavailable - len(list.Items); more > 0 {
		fmt.Fprintf(t.Err, "choir: the catalogue makes %s unavailable; to change that, run choir data "+
			"catalogue FILE\n", format.Count(more, "more item"))
	}
}

// warnOfUnknownItems points out possible typing errors.
func warnOfUnknownItems(ctx context.Context, t *cli.Terminal, h *node.Controller, items []string) {
	schema, _ := h.Schema(ctx) // the change has succeeded, so an error only costs the warning
	if schema == nil || len(items) == 0 {
		return
	}
	_, unknown, _ := schemas.NewCatalogue(schema.LabelColumn()).Find(predictor.EncodeItems(items))
	if len(unknown) > 0 {
		fmt.Fprintf(t.Err, "choir: warning: the table does not have %s yet, such as %.40q\n",
			format.Count(len(unknown), "given item"), unknown[0])
	}
}
