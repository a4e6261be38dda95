package tablespec

import (
	"strings"
	"testing"

	"choir.example/internal/data/schemas"
)

// labelled returns a schema whose label has the given "yes/no/pending" statuses.
func labelled(lists string) *schemas.Schema {
	label := schemas.Column{Name: "status", Kind: schemas.Boolean}
	into := []*[]string{&label.OneOf, &label.NoneOf, &label.Pending}
	for i, list := range strings.Split(lists, "/") {
		if list != "" {
			*into[i] = strings.Fields(list)
		}
	}
	return &schemas.Schema{Label: "status", Columns: []schemas.Column{label}}
}

func TestLabelConflict(t *testing.T) {
	for _, c := range []struct{ table, job, want string }{
		{"lost back/paid", "lost/paid back", `"back" as yes, but the job counts it as no`},
		{"lost/paid back", "lost Back/paid", `"back" as no, but the job counts it as yes`},
		{"lost back/paid", "lost", `"back" as yes, but the job counts it as no`},
		{"lost", "lost back/paid", `"back" as no, but the job counts it as yes`},
		{"lost/paid sent", "lost/paid/sent", `"sent" as no, but the job counts it as pending`},
		{"lost back/paid", "lost/paid", ""},
		{"lost/paid", "lost back/paid kept/sent", ""},
		{"lost/paid kept", "lost", ""},
		{"lost", "lost/paid/sent", ""},
		{"lost/paid/sent", "lost/paid sent", ""},
	} {
		job := labelled(c.job)
		got := LabelConflict(labelled(c.table), schemas.WithoutGrowth(job), StatusesOf(Of(job).Encode()))
		if strings.TrimPrefix(got, "the table counts ") != c.want {
			t.Errorf("table %s, job %s: %q, want %q", c.table, c.job, got, c.want)
		}
	}
	if got := LabelConflict(labelled("lost back/paid"), labelled("lost"), StatusesOf(nil)); got != "" {
		t.Errorf("a job without settings: %s", got)
	}
}

func TestATableThatCountsCancelledLinesConflicts(t *testing.T) {
	quantity := schemas.Column{Name: "quantity", Kind: schemas.Numeric}
	status := schemas.Column{Name: "status", Kind: schemas.Boolean, Cancelled: true}
	job := &schemas.Schema{Label: "quantity", Columns: []schemas.Column{quantity, status},
		History: &schemas.History{Totals: true}}
	table := &schemas.Schema{Label: "quantity", Columns: []schemas.Column{quantity}}
	if got := LabelConflict(table, job, nil); got != "" {
		t.Errorf("exports without the column: %s", got)
	}
	table.Ignore = []string{"status"}
	if got := LabelConflict(table, job, nil); !strings.Contains(got, "column status marks as cancelled") {
		t.Errorf("an ignored column: %q", got)
	}
}
