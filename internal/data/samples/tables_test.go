package samples

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"choir.example/internal/data/readers"
	"choir.example/internal/data/schemas"
	"choir.example/internal/testutil/tier"
)

// Every built-in table can be read, each row has an owner, and the notice names its source.
func TestTables(t *testing.T) {
	tier.Long.Require(t)
	for _, c := range []struct {
		name                string
		train, test, owners int
		source              string
	}{
		{"questions", 10_003, 3_080, 20, "Casanueva"},
		{"loans", 13_993, 3_498, 50, "U.S. Small Business Administration"},
		{"trips", 39_022, 11_233, 33, "NYC Taxi & Limousine Commission"},
	} {
		table, err := ReadTable(c.name)
		if err != nil {
			t.Fatal(err)
		}
		if len(table.Train) != c.train || len(table.Test) != c.test || len(table.Owners) != c.owners ||
			len(table.TrainOwners) != c.train || len(table.TestOwners) != c.test {
			t.Errorf("%s: %d and %d rows of %d owners, want %d, %d and %d", c.name, len(table.Train),
				len(table.Test), len(table.Owners), c.train, c.test, c.owners)
		}
		seen := slices.Compact(slices.Sorted(slices.Values(table.TrainOwners)))
		if len(seen) != c.owners {
			t.Errorf("%s: %d owners have training rows, want all %d", c.name, len(seen), c.owners)
		}
		if !strings.Contains(TablesNotice(), c.source) {
			t.Errorf("the notice does not name %s", c.source)
		}
	}
	if _, err := ReadTable("weather"); err == nil || !strings.Contains(err.Error(), "weather") {
		t.Errorf("an unknown table: %v", err)
	}
}

// Rows are written with their text values, and read back as the same rows.
func TestTableWritesItsTexts(t *testing.T) {
	tier.Long.Require(t)
	table, err := ReadTable("questions")
	if err != nil {
		t.Fatal(err)
	}
	var file bytes.Buffer
	if err := table.WriteCSV(&file, table.Test[5:7]); err != nil {
		t.Fatal(err)
	}
	var again []schemas.Row
	if err := readers.ReadCSV(&file, "again.csv", table.Schema, func(_ int, row schemas.Row) error {
		again = append(again, row)
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	if !slices.EqualFunc(again, table.Test[5:7],
		func(a, b schemas.Row) bool { return slices.Equal(a, b) }) {
		t.Error("the rows differ after writing and reading")
	}
	if err := table.WriteCSV(&file, []schemas.Row{slices.Clone(table.Test[0])}); err == nil {
		t.Error("a row of another table was written")
	}
}
