package internal_test

import (
	"strings"
	"testing"

	"choir.example/internal/data/schemas"
	"choir.example/internal/job/tablespec"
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

// conflict compares a table with the job that was submitted with the given schema.
func conflict(table, job *schemas.Schema) string {
	return tablespec.LabelOf(schemas.WithoutGrowth(job),
		tablespec.StatusesOf(tablespec.Of(job).Encode())).Conflict(table)
}

func TestAFilledLabelConflictsWithAPendingValue(t *testing.T) {
	table := labelled("")
	job := labelled("//open")
	table.Columns[0].Filled = true
	job.Columns[0].Filled = true
	got := conflict(table, job)
	if !strings.Contains(got, `"open" as yes, but the job counts it as pending`) {
		t.Errorf("got %q", got)
	}
	if got := conflict(job, job); got != "" {
		t.Errorf("the job's own table: %s", got)
	}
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
		{"lost", "lost/paid/sent", `"sent" as no, but the job counts it as pending`},
		{"lost", "lost//sent", `"sent" as no, but the job counts it as pending`},
		{"lost//sent", "lost/paid/sent", ""},
		{"lost/paid", "lost//sent", ""},
		{"lost", "lost//NULL", ""},
		{"lost/paid/sent", "lost/paid sent", ""},
	} {
		job := labelled(c.job)
		got := conflict(labelled(c.table), job)
		if strings.TrimPrefix(got, "the table counts ") != c.want {
			t.Errorf("table %s, job %s: %q, want %q", c.table, c.job, got, c.want)
		}
		if got := conflict(job, job); got != "" {
			t.Errorf("the own table of job %s: %s", c.job, got)
		}
	}
	unknown := tablespec.LabelOf(labelled("lost"), tablespec.StatusesOf(nil))
	if got := unknown.Conflict(labelled("lost back/paid")); got != "" {
		t.Errorf("a job without settings: %s", got)
	}
}

func TestATableThatCountsCancelledLinesConflicts(t *testing.T) {
	quantity := schemas.Column{Name: "quantity", Kind: schemas.Numeric}
	status := schemas.Column{Name: "status", Kind: schemas.Boolean, Cancelled: true,
		Aliases: []string{"state"}}
	job := &schemas.Schema{Label: "quantity", Columns: []schemas.Column{quantity, status},
		History: &schemas.History{Totals: true}}
	table := &schemas.Schema{Label: "quantity", Columns: []schemas.Column{quantity}}
	if got := conflict(table, job); got != "" {
		t.Errorf("exports without the column: %s", got)
	}
	table.Ignore = []string{"status"}
	if got := conflict(table, job); !strings.Contains(got, "column status marks as cancelled") {
		t.Errorf("an ignored column: %q", got)
	}
	table.Ignore = []string{"State"}
	if got := conflict(table, job); !strings.Contains(got, "column state marks as cancelled") {
		t.Errorf("an ignored alias: %q", got)
	}
	status.Aliases = nil
	table.Columns = append(table.Columns, status)
	if got := conflict(table, job); got != "" {
		t.Errorf("a table that has the column: %s", got)
	}
}
