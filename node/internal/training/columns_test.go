package training

import (
	"log/slog"
	"strings"
	"testing"

	"choir.example/internal/data/schemas"
	"choir.example/node/internal/columncheck"
	"choir.example/node/internal/fedtest"
	"choir.example/node/internal/nodetest"
	"choir.example/node/internal/storetest"
	"choir.example/node/store"
	choirv1 "choir.example/proto/choir/v1"
)

// A third of all rows are in cents, so a node can detect that it is the outlier only by using its
// own sums.
func TestRoundsLetANodeFindItsOddLabel(t *testing.T) {
	schema := nodetest.ParseSchema(t, `{"name":"baskets","unit":"row","label":"total","columns":[
		{"name":"items","kind":"numeric","max":20},{"name":"total","kind":"numeric","max":10000}]}`)
	dir := t.TempDir()
	b := newTestTrainer(t, "harbour", 1, 0)
	b.Tables = storetest.Tables(t, dir)
	b.Columns = columncheck.Open(dir, fedtest.Box(t, dir), b.Tables, func() bool { return false },
		slog.New(slog.DiscardHandler))
	storetest.Import(t, fedtest.Must(b.Tables.SetSchema("", schema)), store.Train,
		"items,total\n"+strings.Repeat("1,800\n5,4000\n9,7200\n", 20))
	task := b.task(func(task *choirv1.Task) {
		task.Kind, task.Job.Schema = choirv1.RoundKind_ROUND_KIND_STATISTICS, schema.Encode()
	})
	sums := b.do(task).Scalars
	for i, x := range schemas.Collect(schema, []schemas.Row{{1, 8}, {5, 40}, {9, 72}}) {
		sums[i] += 40 * x
	}
	b.watchColumns(t.Context(), b.lastJob, fedtest.Must(schemas.NewStatistics(schema, sums)))
	if public := b.Columns.Reportable(); len(public) != 1 || public[0].Column != "total" {
		t.Errorf("it tells %v", public)
	}
}
