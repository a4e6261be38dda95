package predictcmd

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"math"
	"path/filepath"
	"slices"
	"strings"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/rowsfile"
	"choir.example/internal/data/schemas"
	"choir.example/internal/present/format"
	"choir.example/internal/present/names"
	"choir.example/internal/usererr"
)

// onHand holds one shop's rows of the file of --on-hand, by idKey.
type onHand map[string]stockRow

// nodeColumns lists the columns that hold a node's name, unless the table has such a column.
var nodeColumns = []string{nodeColumn, "shop", "store"}

func idKey(id []string) string { return fmt.Sprintf("%q", id) }

// of returns a series' stock on hand, or NaN if the file has none.
func (h onHand) of(s *schemas.Schema, id map[string]string) float64 {
	if row, listed := h[idKey(idValues(s, id))]; listed {
		return row.quantity
	}
	return math.NaN()
}

func idValues(s *schemas.Schema, id map[string]string) (values []string) {
	for _, column := range idColumns(s) {
		values = append(values, id[column])
	}
	return values
}

// describeID returns a series' name for messages, such as `item "tea"`.
func describeID(s *schemas.Schema, id []string) string {
	if len(id) == 0 {
		return "the total"
	}
	var parts []string
	for i, column := range idColumns(s) {
		parts = append(parts, column+" "+schemas.Quoted(id[i]))
	}
	return strings.Join(parts, ", ")
}

// readOnHand gives each request its rows of the file of --on-hand.
func (c *Command) readOnHand(
	ctx context.Context, t *cli.Terminal, requests []*forecastRequest,
) error {
	served := requests[0].served
	f := stockFile{name: filepath.Base(c.OnHand), release: served.Schema}
	for _, column := range nodeColumns {
		if schemas.ColumnIndex(served.Schema, column) < 0 {
			f.shopColumns = append(f.shopColumns, column)
		}
	}
	for _, r := range requests {
		if _, own := r.ownRows(); own != nil && !slices.Contains(f.shopColumns, own.Column) {
			f.shopColumns = append(f.shopColumns, own.Column)
		}
	}
	var err error
	if f.kind, f.how, err = c.ReadOptions(c.Format); err != nil {
		return err
	}
	if err := checkPaths(c.OnHand, t.Out); err != nil {
		return err
	}
	f.how.Earlier = rememberedDialect(served.Dialect)
	f.how.AsIs = true // other columns are normal, and a row of totals matches no item
	file, _, err := openRows(ctx, c.OnHand, &f.how, f.schema(onHandColumn))
	if err != nil {
		return err
	}
	defer file.Close()
	if f.ReadSeeker, err = rereadable(file, c.OnHand); err != nil {
		return err
	}
	rows, column, err := f.read(func(text string) { fmt.Fprintln(t.Err, "warning:", text) })
	if err != nil {
		return usererr.WithHint(err, rowsfile.ScoringHint(err))
	}
	fmt.Fprintf(t.Err, "read the stock on hand from column %s of %s\n",
		schemas.Quoted(column), f.name)
	for _, r := range requests {
		if err := r.selectOnHand(f.name, rows, len(requests) > 1); err != nil {
			return err
		}
	}
	return nil
}

// rereadable copies a pipe to memory, and returns any other file as it is.
func rereadable(file io.ReadSeeker, path string) (io.ReadSeeker, error) {
	if _, err := file.Seek(0, io.SeekCurrent); err == nil && path != "-" {
		return file, nil
	}
	content, err := io.ReadAll(file)
	return bytes.NewReader(content), err
}

// selectOnHand keeps the rows of the request's shop. Shops cannot share stock, so each row must
// name its shop if several are asked.
func (r *forecastRequest) selectOnHand(file string, rows []stockRow, severalShops bool) error {
	node, own := r.ownRows()
	r.onHand = onHand{}
	for _, row := range rows {
		if slices.Contains(row.id, "") {
			continue
		}
		named := ""
		for _, column := range nodeColumns {
			if own == nil || column != own.Column {
				named = cmp.Or(named, row.shop[column])
			}
		}
		switch {
		case len(row.shop) == 0 && severalShops:
			return usererr.WithHint(fmt.Errorf("%s:%d: the row names no shop", file, row.line),
				"give each row its shop in the column node, or select one shop with --node NAME")
		case named != "" && node == "":
			return usererr.WithHint(fmt.Errorf("%s:%d: the row names a node, but the name of this "+
				"node is unknown", file, row.line),
				"remove that column, or use --node instead of --url")
		case named != "" && !strings.EqualFold(named, names.Display(node)):
			continue
		case own != nil && row.shop[own.Column] != "" &&
			!slices.Contains(own.Values, row.shop[own.Column]):
			continue
		case own == nil && named == "" && len(row.shop) > 0: // a shop of a combined file
			continue
		}
		if first, listed := r.onHand[idKey(row.id)]; listed {
			return usererr.WithHint(fmt.Errorf("%s:%d: %s is already on line %d", file, row.line,
				describeID(r.served.Schema, row.id), first.line),
				"keep one row per item and shop; if the rows are for different shops, "+
					"name their column node")
		}
		r.onHand[idKey(row.id)] = row
	}
	return nil
}

// checkOnHand reports the series whose stock on hand is unknown or negative, and returns how many
// get no order. It returns an error if the file lists none of the shop's series.
func (r *forecastRequest) checkOnHand(f *nodeForecast) (unknown int, _ error) {
	var lacking, negative, strangers []string
	unmatched := maps.Clone(r.onHand)
	for _, series := range f.Series {
		delete(unmatched, idKey(idValues(f.schema, series.ID)))
		name := describeID(f.schema, idValues(f.schema, series.ID))
		switch quantity := r.onHand.of(f.schema, series.ID); {
		case math.IsNaN(quantity):
			lacking = append(lacking, name)
		case quantity < 0:
			negative = append(negative, name)
		}
	}
	file := filepath.Base(r.OnHand)
	if len(lacking) > 0 && len(lacking) == len(f.Series) {
		return 0, usererr.WithHint(fmt.Errorf("%s has no quantity for any of the shop's series, "+
			"such as %s", file, lacking[0]), "check the spelling of the ids and of the shops")
	}
	list := func(all []string) string {
		return fmt.Sprintf("%s (%s)", format.Count(len(all), "item"),
			strings.Join(all[:min(len(all), maxBadRowsShown)], "; "))
	}
	if len(negative) > 0 {
		r.warn(file + " has a negative quantity for " + list(negative) +
			"; the order makes up for it")
	}
	if len(lacking) > 0 && len(unmatched) > 0 {
		for _, key := range slices.Sorted(maps.Keys(unmatched)) {
			strangers = append(strangers, describeID(f.schema, unmatched[key].id))
		}
		r.warn(file + " lists " + list(strangers) + " without a forecast; check their spelling")
	}
	switch {
	case len(lacking) == 0:
	case r.AsIs:
		r.warn(file + " has no quantity for " + list(lacking) + "; used 0")
		return 0, nil
	default:
		fmt.Fprintf(r.t.Err, "no order: %s%s has no quantity for %s\n", r.prefix(), file,
			list(lacking))
	}
	return len(lacking), nil
}
