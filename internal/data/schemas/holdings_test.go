package schemas

import (
	"fmt"
	"math"
	"slices"
	"testing"

	"choir.example/internal/testutil/tier"
)

// purchases returns the schema of a recommender of five items, with histories of one.
func purchases() *Schema {
	return &Schema{Name: "purchases", Unit: "purchase", Label: "item", Columns: []Column{
		{Name: "customer", Kind: ID, Min: 1, Max: MaxID, Owner: true},
		{Name: "time", Kind: Time},
		{Name: "history", Kind: Sequence, Max: 5, Length: 1, Of: "item", By: "customer"},
		{Name: "item", Kind: ID, Min: 1, Max: 5}}}
}

func TestHashedOwnersStayApart(t *testing.T) {
	tier.Long.Require(t)
	s := purchases()
	s.Columns[0].Hashed, s.Columns[0].Max = true, 0
	s.Complete()
	if s.Validate() != nil {
		t.Fatal(s.Validate())
	}
	rows := make([]Row, 100_000)
	for i := range rows {
		owner, _ := s.Columns[0].idOf(fmt.Sprint("c", i))
		rows[i] = Row{owner, 0, 0, 1}
	}
	if n := len(NewHoldings(s, rows).byOwner); n != len(rows) {
		t.Errorf("%d histories of %d customers", n, len(rows))
	}
	if n := slices.Max(s.Groups(rows)["customer"]); int(n) != len(rows) {
		t.Errorf("%d groups of %d customers", n, len(rows))
	}
}

// Feedback given on 5 March 2020 is ordered after the stored rows and before rows of later days.
func TestFeedbackIsTheNewestRow(t *testing.T) {
	s := purchases()
	for stored, later := range map[float64]float64{
		20200304: 20200306, 20200304163000: 20200306000000, 1583339400e3: 1583500000e3,
		1583420000: 1583500000, // stored by a clock that runs ahead
	} {
		row := Row{7, 0, 0, 1}
		h := NewHoldings(s, nil)
		row[h.time] = stored
		h.Add(row)
		row[h.time] = math.NaN()
		h.Complete(row, 1583400000)
		if !(stored < row[h.time] && row[h.time] < later) {
			t.Errorf("feedback after %f has the time %f", stored, row[h.time])
		}
	}
}
