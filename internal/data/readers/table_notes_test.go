package readers_test

import (
	"fmt"
	"strings"
	"testing"

	"choir.example/internal/data/datatest"
	"choir.example/internal/data/infer"
	"choir.example/internal/data/readers"
	"choir.example/internal/data/schemas"
)

// beside returns 40 till rows with three extra unnamed columns.
func beside(cells func(row int) string) string {
	rows, _ := datatest.TillRows(1, 40)
	text := strings.TrimSpace(datatest.TillHeader) + ",,,\n"
	for i, row := range strings.Split(strings.TrimSpace(rows), "\n") {
		text += row + "," + cells(i) + "\n"
	}
	return text
}

func inRow(row int, cells string) func(int) string {
	return func(i int) string {
		if i == row {
			return cells
		}
		return ",,"
	}
}

func TestNotesBesideTheTableAreIgnoredAndNamed(t *testing.T) {
	for want, text := range map[string]string{
		"f:3: 2 cells to the right of the table were ignored": beside(inRow(1, "checked,ok,")),
		"f:2: a cell to the right of the table was ignored":   beside(inRow(0, ",,x")),
		"f:2: 14 cells": beside(func(i int) string { return []string{"seen,,", ",,", ",,"}[i%3] }),
		"f:42: 2 cells": beside(inRow(-1, "")) + ",,,,,Total,12\n",
		"f:2: 40 cells": beside(func(int) string { return ",apart," }),
	} {
		d, err := infer.FromReader(readers.FormatCSV, strings.NewReader(text), "f", readers.CSV{})
		if err != nil {
			t.Errorf("%s: %v", want, err)
			continue
		}
		rows := 0
		count := func(int, schemas.Row) error { rows++; return nil }
		skipped, err := d.How.Read(strings.NewReader(text), "f", d.Schema, count)
		if err != nil || d.Rows != 40 || rows != 40 {
			t.Errorf("%s: %d rows drafted, %d read, %v", want, d.Rows, rows, err)
		}
		for _, said := range [][]string{d.Skipped.Warnings, skipped.Warnings} {
			if len(said) != 1 || !strings.HasPrefix(said[0], want) {
				t.Errorf("%q, want %q", said, want)
			}
		}
		d.Schema.Grow = false
		if _, err := d.How.Read(strings.NewReader(text), "f", d.Schema, count); err == nil {
			t.Errorf("%s: a schema without grow takes the file", want)
		}
	}
}

func TestTheLastRowOfAShortFileIsNoHeader(t *testing.T) {
	for text, rows := range map[string]int{
		"a,b,y,\n1,2,0,\n3,4,1,\n5,6,1,seen\n":                     3,
		"a,b,y,\n1,2,0,\n5,6,1,seen\n,,,\n":                        2,
		"Till 3,,,\na,b,y,\n1,2,0,\n3,4,1,\n5,6,1,seen\n":          3,
		"a,b,y,\nx,u,no,\nz,v,yes,\nz,u,no,\nx,v,yes,seen\n":       4,
		"a,b,y,,\n1,2,0,,\n3,4,1,,\n4,4,0,seen,\n5,6,1,seen,too\n": 4,
	} {
		d, err := infer.FromReader(readers.FormatCSV, strings.NewReader(text), "f", readers.CSV{})
		if err != nil || d.Rows != rows || d.Schema.Label != "y" {
			t.Errorf("%q: %+v, %v", text, d, err)
		}
	}
	_, err := infer.FromReader(readers.FormatCSV, strings.NewReader("Till 3,May,\na,b,y\n"), "f",
		readers.CSV{})
	if fmt.Sprint(err) != "f has no rows" {
		t.Errorf("only a title and a header: %v", err)
	}
}

func TestValuesThatMayHaveMovedAreNoNotes(t *testing.T) {
	for want, text := range map[string]string{
		"f:32: column 5 has the value": beside(func(i int) string {
			return map[bool]string{true: "1,,", false: fmt.Sprint(i+1, ",,")}[i == 30]
		}),
		"f:3: column 5 has the value": beside(inRow(1, "x,,,")),
		// An unquoted decimal comma, in a line that has no more fields than the header.
		`f:42: column 5 has the value "1"`:  beside(inRow(-1, "")) + "c1,1,12,50,1,,\n",
		`f:42: column 5 has the value "NA"`: beside(inRow(-1, "")) + "c1,1,12,50,NA,,\n",
		`f:42: column 4 has the value "debit"`: "id,amount,paid,\n" +
			strings.Repeat("1,5,cash,\n2,7,card,\n", 20) + "3,12,50,debit\n",
		// With so few rows, values can look like a counter by accident.
		`f:2: column 4 has the value "1"`: "id,amount,items,\n3,12,50,1\n",
		`f:2: column 4 has the value "3"`: "id,amount,items,\n3,12,50,3\n4,11,20,4\n",
	} {
		_, err := infer.FromReader(readers.FormatCSV, strings.NewReader(text), "f", readers.CSV{})
		if !strings.HasPrefix(fmt.Sprint(err), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
}
