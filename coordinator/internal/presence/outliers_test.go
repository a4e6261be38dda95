package presence

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"
)

func TestOddColumnsReachOtherCoordinatorsClean(t *testing.T) {
	now := time.Now()
	clock := func() time.Time { return now }
	polled := New(Config{Now: clock})
	asked := New(Config{Now: clock, Peers: peers{"other": polled}})
	tell := func(columns ...*choirv1.OddColumn) string {
		defer polled.BeginPoll(t.Context(), "harbour", &choirv1.PollRequest{})()
		polled.NoteReport(t.Context(), "harbour", &choirv1.NodeReport{OddColumns: columns},
			now.Add(time.Hour))
		schema := &schemas.Schema{Columns: []schemas.Column{{Name: "paid", Kind: schemas.Category},
			{Name: "total", Kind: schemas.Numeric}}}
		var text string
		for _, n := range asked.Fleet(t.Context(), state.New()).outliers("daily", schema) {
			for _, c := range n.Columns {
				text += fmt.Sprintf("%s %s %s.", n.Node, c.Column, c.How)
			}
		}
		return text
	}
	got := tell(nil, &choirv1.OddColumn{Job: "other", Column: "total", How: "of another job"},
		&choirv1.OddColumn{Job: "daily", Column: "paid", How: "no number"},
		&choirv1.OddColumn{Job: "daily", Column: "secret", How: "no column"},
		&choirv1.OddColumn{Job: "daily", Column: "total", How: "far\x1b\n" + strings.Repeat("x", 999)},
		&choirv1.OddColumn{Job: "daily", Column: "total", How: "again"})
	if want := "harbour total far" + strings.Repeat("x", maxText-5) + "."; got != want {
		t.Errorf("%q, want %q", got, want)
	}
	if got := tell(); got != "" {
		t.Errorf("after the correction: %q", got)
	}
}
