package shopsfile

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"choir.example/internal/data/readers"
	"choir.example/internal/present/format"
	"choir.example/internal/present/names"
	"choir.example/internal/usererr"
)

// A combined file holds the rows of several shops. One of its columns identifies the shop of each
// row.

// Group is a set of values of one column. The command `choir try --nodes-by` assigns all rows with
// these values to one node.
type Group struct {
	Name   string // the name that choir try displays
	Values []string
}

// `unscreened` matches any letter in a writing system for which choir cannot detect people's names.
// The Split function never uses a column value with such a letter as a shop's name. The value could
// be a person's name, and node names stay in the audit log permanently.
var unscreened = regexp.MustCompile(
	`[^\PL\p{Latin}\p{Cyrillic}\p{Han}\p{Hiragana}\p{Katakana}\p{Hangul}ー]`)

// Split turns one shop (`all`), whose file holds the rows of several shops, into one shop per
// group. Each new shop has the same file and format options. It reads only the rows in which the
// given column has one of its group's values. If several shops would get the same node name, they
// get numbered names instead.
func Split(all Shop, column string, groups []Group) []Shop {
	shops, count := make([]Shop, len(groups)), map[string]int{}
	for i, g := range groups {
		shops[i] = Shop{File: all.File, Read: all.Read,
			Rows: &readers.Filter{Column: column, Values: g.Values}}
		if !unscreened.MatchString(g.Name) {
			shops[i].Name = names.ID(g.Name)
		}
		count[shops[i].Name]++
	}
	for i, g := range groups {
		if name := shops[i].Name; count[name] > 1 && name != g.Name {
			shops[i].Name = ""
		}
	}
	return numberUnnamed(shops)
}

// Column returns the column that assigns the rows of combined files to shops, or "" if each shop
// has its own file.
func (f File) Column() string {
	for _, s := range f.Shops {
		if s.Rows != nil {
			return s.Rows.Column
		}
	}
	return ""
}

// shopsByValue maps each column value to the name of its shop. Values in Ignore map to "".
func (f File) shopsByValue() (map[string]string, error) {
	shops := map[string]string{}
	for _, value := range f.Ignore {
		shops[value] = ""
	}
	for _, s := range f.Shops {
		for _, value := range cmp.Or(s.Rows, &readers.Filter{}).Values {
			if other, twice := shops[value]; twice {
				return nil, fmt.Errorf("the value %q is listed under both %s and %s", value,
					cmp.Or(other, "ignore"), s.Name)
			}
			shops[value] = s.Name
		}
	}
	return shops, nil
}

// checkFilters checks that the shops' row filters are complete and cannot assign a row to two
// shops.
func (f File) checkFilters() error {
	column := f.Column()
	for _, s := range f.Shops {
		switch {
		case s.Rows == nil:
		case s.Rows.Column == "" || len(s.Rows.Values) == 0:
			return fmt.Errorf("shop %s: the \"rows\" setting needs a column and values, as in rows: "+
				"{column: shop, values: [%[1]s]}", s.Name)
		case s.Rows.Column != column:
			return fmt.Errorf("shop %s: the \"rows\" setting uses the column %q, but an earlier shop uses "+
				"%q; all shops must use the same column", s.Name, s.Rows.Column, column)
		}
	}
	_, err := f.shopsByValue()
	return err
}

// CheckUnlisted returns an error if a combined file has rows whose value in the shop column is not
// listed in shops.yaml. `counts` maps each value of that column to its number of rows.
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
	return usererr.WithHint(err, fmt.Sprintf("in %s, add the value to a new or existing shop; then "+
		"restart choir up and import the file again. To skip these rows instead, add the line "+
		"ignore: [%s]", Name, unknown[0]))
}
