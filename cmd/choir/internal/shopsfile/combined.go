package shopsfile

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"choir.example/internal/data/readers"
	"choir.example/internal/present/format"
	"choir.example/internal/present/names"
	"choir.example/internal/usererr"
)

// A combined file has the rows of several shops, and a column that says whose each row is.

// Group is a node of choir try --nodes-by, with its values of that column.
type Group struct {
	Name   string // as choir try shows it
	Values []string
}

// Split returns a shop for each group in the combined file of all. A group gets a number if its
// name gives the same node name as another group's.
func Split(all Shop, column string, groups []Group) []Shop {
	shops, count := make([]Shop, len(groups)), map[string]int{}
	for i, g := range groups {
		shops[i] = Shop{File: all.File, Read: all.Read,
			Rows: &readers.Filter{Column: column, Values: g.Values}}
		shops[i].Name = names.ID(g.Name)
		count[shops[i].Name]++
	}
	for i, g := range groups {
		if name := shops[i].Name; count[name] > 1 && name != g.Name {
			shops[i].Name = ""
		}
	}
	return numberUnnamed(shops)
}

// Column returns the column that divides combined files, or "" if each shop has its own file.
func (f File) Column() string {
	for _, s := range f.Shops {
		if s.Rows != nil {
			return s.Rows.Column
		}
	}
	return ""
}

// shopsByValue returns the shop that each value belongs to; "" for those in Ignore.
func (f File) shopsByValue() (map[string]string, error) {
	shops := map[string]string{}
	for _, value := range f.Ignore {
		shops[value] = ""
	}
	for _, s := range f.Shops {
		for _, value := range cmp.Or(s.Rows, &readers.Filter{}).Values {
			if other, twice := shops[value]; twice {
				return nil, fmt.Errorf("the value %q is listed for %s and for %s", value,
					cmp.Or(other, "ignore"), s.Name)
			}
			shops[value] = s.Name
		}
	}
	return shops, nil
}

// checkFilters makes sure that no row can go to two shops.
func (f File) checkFilters() error {
	column := f.Column()
	for _, s := range f.Shops {
		switch {
		case s.Rows == nil:
		case s.Rows.Column == "" || len(s.Rows.Values) == 0:
			return fmt.Errorf("rows of %s needs a column and values, as in rows: {column: shop, "+
				"values: [%[1]s]}", s.Name)
		case s.Rows.Column != column:
			return fmt.Errorf("rows of %s has the column %q, and an earlier shop has %q; all must "+
				"have the same", s.Name, s.Rows.Column, column)
		}
	}
	_, err := f.shopsByValue()
	return err
}

// CheckUnlisted returns an error if a combined file has values that are not listed. counts has the
// number of the file's rows for each value.
func (f File) CheckUnlisted(file string, counts map[string]int) error {
	const maxNamed = 5
	known, err := f.shopsByValue()
	if err != nil {
		return err
	}
	rows, unknown := 0, []string(nil)
	for _, value := range slices.Sorted(maps.Keys(counts)) {
		if _, listed := known[value]; !listed {
			rows, unknown = rows+counts[value], append(unknown, fmt.Sprintf("%.60q", value))
		}
	}
	if rows == 0 {
		return nil
	}
	if more := len(unknown) - maxNamed; more > 0 {
		unknown = append(unknown[:maxNamed], fmt.Sprint(more, " more"))
	}
	were, their := "were", "their"
	if rows == 1 {
		were, their = "was", "its"
	}
	err = fmt.Errorf("%s: %s %s not imported, because %s does not list %s %s: %s", file,
		format.Count(rows, "row"), were, Name, their, f.Column(), strings.Join(unknown, ", "))
	return usererr.WithHint(err, fmt.Sprintf("in %s, add a shop with the value, or add the value to a "+
		"shop's values; then restart choir up and import the file again. To skip such rows, add the "+
		"line ignore: [%s]", Name, unknown[0]))
}
