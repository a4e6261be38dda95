package training

import (
	"errors"
	"log/slog"
	"strings"
	"testing"

	"choir.example/internal/data/schemas"
	"choir.example/internal/job/mechanism"
	"choir.example/internal/reasons"
	"choir.example/node/internal/columncheck"
	"choir.example/node/internal/fedtest"
	"choir.example/node/internal/nodetest"
	"choir.example/node/internal/refusal"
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
	b.Columns = columncheck.Open(dir, fedtest.Box(t, dir), b.Tables,
		func(*schemas.Schema) bool { return false },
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
	stats := fedtest.Must(schemas.NewStatistics(schema, sums))
	waits := func(err error) *reasons.Reason {
		if why, ok := errors.AsType[*refusal.Error](err); ok {
			return why.Public
		}
		return nil
	}
	if why := waits(b.watchColumns(t.Context(), b.lastJob, stats)); !why.Is(reasons.OtherUnits) {
		t.Errorf("the node declines with %v", why)
	}
	masked := *b.lastJob.spec
	masked.Declared.Masks.On = true
	if why := waits(b.checkUnits(t.Context(), &masked)); !why.Is(reasons.OtherSchema) ||
		!strings.HasSuffix(why.String(), redactedDifference) {
		t.Errorf("a masked node declines with %v", why)
	}
	private := *b.lastJob.spec
	private.Declared.Privacy.Protect = mechanism.Example
	if err := b.checkUnits(t.Context(), &private); err != nil || !private.IsPrivate() {
		t.Errorf("a private job depends on the rows: %v", err)
	}
	if public := b.Columns.Reportable(); len(public) != 1 || public[0].Column != "total" {
		t.Errorf("it tells %v", public)
	}
}
