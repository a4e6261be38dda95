package internal_test

import (
	"encoding/csv"
	"io"
	"strings"
	"testing"

	"choir.example/internal/encoding/csvwriter"
)

func roundTrip(t *testing.T, create func(io.Writer) *csvwriter.Writer, cell string) string {
	t.Helper()
	var b strings.Builder
	row := []string{"a", cell}
	if err := create(&b).WriteAll([][]string{row}); err != nil || row[1] != cell {
		t.Fatalf("the row became %q: %v", row, err)
	}
	read, err := csv.NewReader(strings.NewReader(b.String())).Read()
	if err != nil {
		t.Fatal(err)
	}
	return read[1]
}

func TestFormulasBecomeText(t *testing.T) {
	for _, cell := range []string{"=1", " =1", "+A1", "-2+3", "@x", "\tx", "\rx", "-", "-Inf+A1",
		"+49 170 12", "-1.2.3", `=HYPERLINK("a","b")`} {
		if got := roundTrip(t, csvwriter.New, cell); got != "'"+cell {
			t.Errorf("%q became %q", cell, got)
		}
		if got := roundTrip(t, csvwriter.Verbatim, cell); got != cell {
			t.Errorf("%q became %q in verbatim rows", cell, got)
		}
	}
}

func TestNumbersAndWordsStay(t *testing.T) {
	for _, cell := range []string{"", "a=b", "-3", "-3,5", "+.5", "-1.249,50 €", "-1.5e-3", "-5%",
		"+Inf"} {
		if got := roundTrip(t, csvwriter.New, cell); got != cell {
			t.Errorf("%q became %q", cell, got)
		}
	}
}

func TestRowsAreQuotedAsByTheStandardLibrary(t *testing.T) {
	cells := []string{"", "a", "7", "a b", " a", "\u00a0a", "é", "a,b", "a;b", "a\tb", `a"`, "a\n",
		"a\r", `\.`, `\.a`, "-3", "a§"}
	for _, separator := range ",;\t§" {
		var got, want strings.Builder
		own, standard := csvwriter.NewSeparated(&got, separator), csv.NewWriter(&want)
		standard.Comma = separator
		var rows [][]string
		for _, a := range cells {
			for _, b := range cells {
				rows = append(rows, []string{a}, []string{a, b})
			}
		}
		if own.WriteAll(rows) != nil || standard.WriteAll(rows) != nil ||
			got.String() != want.String() {
			t.Errorf("separator %q: the output differs", separator)
		}
	}
}
