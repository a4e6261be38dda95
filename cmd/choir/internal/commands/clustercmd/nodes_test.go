package clustercmd

import (
	"strings"
	"testing"

	choirv1 "choir.example/proto/choir/v1"
)

func TestNodesWithTheSamePeriodsShareALine(t *testing.T) {
	var rows []nodeRow
	for _, name := range []string{"a", "b"} {
		rows = append(rows, newNodeRow(&choirv1.NodeStatus{Name: name, Epsilon: 3, EpsilonOfNewRows: 1,
			Periods: []*choirv1.SpentPeriod{{FromDay: 20454, ToDay: 20460, Epsilon: 3},
				{FromDay: 20460, ToDay: 20462, Epsilon: 2}}}))
	}
	var said strings.Builder
	printNodeNotes(&said, append(rows, newNodeRow(&choirv1.NodeStatus{Name: "c", Epsilon: 1})))
	want := "a, b: rows from 2026-01-01 have spent epsilon 3.000, rows from 2026-01-08 have spent " +
		"2.000, and later rows start at 1.000\nuse -o json to list every day for every node\n"
	if said.String() != want {
		t.Errorf("got %q, want %q", &said, want)
	}
}
