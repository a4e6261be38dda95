package validate

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
)

// table splits text into rows at spaces, and rows into cells at semicolons.
func table(text string) (rows [][]string) {
	for line := range strings.FieldsSeq(text) {
		rows = append(rows, strings.Split(line, ";"))
	}
	return rows
}

const orders = " Ann;2;19.90 Bob;1;7.35 Cem;4;102.10 Dan;3;55.55 Eva;1;3.20 "

func TestTotals(t *testing.T) {
	for name, c := range map[string]struct {
		rows  string
		comma bool
		want  []int // zero-based indices of the totals rows
	}{
		"none":              {rows: orders},
		"last, with a word": {rows: orders + "Total;11;188.10", want: []int{5}},
		"last, without one": {rows: orders + ";11;188.10", want: []int{5}},
		"first":             {rows: "Summe;11;188.10" + orders, want: []int{0}},
		"subtotals": {rows: orders + ";11;188.10" + orders + ";11;188.10",
			want: []int{5, 11}},
		"a name with Total": {rows: orders + "Total-Care;2;4.99"},
		"a small sum":       {rows: "Ann;1;5 Bob;1;5 Cem;2;10 Dan;1;7"},
		"amounts with commas": {"A;2;€1.019,90 B;1;€7,35 C;4;€2,10 Gesamt;7;€1.029,35", true,
			[]int{3}},
	} {
		rows := table(c.rows)
		totals := NewTotals([]string{"who", "count", "amount"}, c.comma, rows, true, false)
		var got []int
		for i, row := range rows {
			if errors.Is(totals.Row(row, nil), ErrTotals) {
				got = append(got, i)
			}
		}
		if !slices.Equal(got, c.want) || totals.Found() != len(got) || totals.End() != nil {
			t.Errorf("%s: rows %v, want %v", name, got, c.want)
		}
	}
}

// Only part of a long file is profiled, and a total in its first row can be recognised only at the
// end of the file.
func TestTotalsOfALongFile(t *testing.T) {
	var rows [][]string
	cents := 0
	for i := range 2 * profiledRows {
		n := 100 + i*7919%9000
		rows, cents = append(rows, []string{"a", fmt.Sprintf("%.2f", float64(n)/100)}), cents+n
	}
	total := [][]string{{"a", fmt.Sprintf("%.2f", float64(cents)/100)}}
	for name, file := range map[string][][]string{
		"first": slices.Concat(total, rows), "last": slices.Concat(rows, total), "none": rows,
	} {
		totals := NewTotals([]string{"who", "amount"}, false, file[:200], false, false)
		got := "none"
		for _, row := range file {
			if totals.Row(row, nil) != nil {
				got = "last"
			}
		}
		if totals.End() != nil {
			got = "first"
		}
		if got != name {
			t.Errorf("got %s, want %s", got, name)
		}
	}
}

func TestCheckHeader(t *testing.T) {
	for text, want := range map[string]bool{
		"who;count;amount" + orders:          false,
		"who;2024;2025" + orders:             false, // years can be column names
		"Zoe;7;12.50" + orders:               true,
		"who;count;amount ;pcs;EUR" + orders: true,
	} {
		rows := table(text)
		if w := CheckHeader(1, rows[0], rows[1:], false); (w != nil) != want {
			t.Errorf("%.30s: %+v", text, w)
		}
	}
}

func TestFindHeader(t *testing.T) {
	for text, want := range map[string]int{
		"who;count;amount" + orders:                  0,
		"Report;; March;; who;count;amount" + orders: 2,
		// a row with a note has more cells than the header
		"who;count;amount Zoe;7;1.50;note" + orders: 0,
	} {
		var scores []int
		for _, row := range table(text) {
			scores = append(scores,
				len(slices.DeleteFunc(row, func(s string) bool { return s == "" })))
		}
		if got := FindHeader(table(text), scores); got != want {
			t.Errorf("%.40s: line %d, want %d", text, got, want)
		}
	}
}
