package schemas

import (
	"fmt"
	"math"
	"strings"
	"testing"
)

func status(yes, no string) Column {
	c := Column{Name: "s", Kind: Boolean, OneOf: strings.Fields(yes)}
	if no != "" {
		c.NoneOf = strings.Fields(no)
	}
	return c
}

func TestPendingCells(t *testing.T) {
	open := []string{"open", "-1"}
	for _, c := range []struct {
		column      Column
		cells, want string
	}{
		{status("lost", "paid"), "LOST Paid sent true false yes 0 NULL", "[1 0 NaN 1 0 1 0 NaN]"},
		{status("lost", ""), "lost sent true yes", "[1 0 1 0]"},
		{status("C", "D"), "N 1 true", "[NaN NaN 1]"},
		{status("maybe", "true"), "true yes", "[0 NaN]"},
		{Column{Kind: Boolean, Filled: true, Pending: open}, "x Open NULL", "[1 NaN 0]"},
		{Column{Kind: Numeric, Min: -9, Max: 9, Pending: open}, "2 open -1", "[2 NaN NaN]"},
	} {
		cells := strings.Fields(c.cells)
		got := make([]float64, len(cells))
		for i, cell := range cells {
			if err := FromText(&c.column, cell, got[i:]); err != nil {
				t.Error(err)
			}
		}
		if fmt.Sprint(got) != c.want {
			t.Errorf("%s: got %v, want %s", c.cells, got, c.want)
		}
	}
}

func TestATableWithNewStatusesFitsItsJob(t *testing.T) {
	table := status("lost stolen", "paid")
	for yes, want := range map[string]bool{"lost": true, "lost paid": false, "late": false} {
		job := status(yes, "")
		if table.Covers(&job) != want || table.Alike(&job) != want {
			t.Errorf("job for %s: want %v", yes, want)
		}
	}
}

func TestAPendingRowIsNeverMature(t *testing.T) {
	s := &Schema{Label: "s", Columns: []Column{status("lost", "paid")}}
	if m := NewMaturity(s); m.Mature(Row{math.NaN()}, math.MaxInt64) || !m.Mature(Row{0}, 0) {
		t.Error("without a delay, exactly the labelled rows must be mature")
	}
	if _, err := s.WithLabel(Row{0}, "sent"); !strings.Contains(fmt.Sprint(err), "pending") {
		t.Errorf("feedback with a new status: %v", err)
	}
}
