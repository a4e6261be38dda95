package internal_test

import (
	"testing"

	"choir.example/internal/data/schemas"
	"choir.example/internal/job/tablespec"
)

func TestSettingsRestoreATablesSchema(t *testing.T) {
	table := &schemas.Schema{Name: "t", Unit: "row", Label: "y", Ignore: []string{"line"},
		Grow: true, FoldWidth: true, FoldIDs: true, TestSplit: true, LogPredictions: true,
		Columns: []schemas.Column{
			{Name: "order", Key: true, Group: true},
			{Name: "brand", Kind: schemas.Category, Categories: []string{"a"}, Shareable: true,
				Aliases: []string{"make"}},
			{Name: "y", Kind: schemas.Boolean},
			{Name: "line", Key: true, Aliases: []string{"position"}},
		}}
	table.Complete()
	job := table.WithoutKeys()
	if left := string(tablespec.Of(job).Encode()); left != "{}" {
		t.Errorf("the job's schema keeps %s", left)
	}
	settings, err := tablespec.Parse(tablespec.Of(table).Encode())
	if err != nil {
		t.Fatal(err)
	}
	if got, err := settings.Table(job); err != nil || got.Digest() != table.Digest() {
		t.Errorf("got %+v, %v; want %+v", got, err, table)
	}
}
