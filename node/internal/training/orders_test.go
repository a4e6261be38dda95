package training

import (
	"testing"

	"choir.example/internal/data/schemas"
	"choir.example/internal/job/query"
	"choir.example/node/internal/fedtest"
	"choir.example/node/internal/nodetest"
	"choir.example/node/store"
)

// The job's schema has neither setting, so only the node can enforce these rules.
func TestPrivateJobsObeyTheTablesSchema(t *testing.T) {
	t.Parallel()
	b := newDailyTrainer(t)
	b.addKey()
	own := nodetest.ParseSchema(t, string(b.store.Schema().Encode()))
	own.Columns = append(own.Columns, schemas.Column{Name: "at", Kind: schemas.Time},
		schemas.Column{Name: "order", Kind: schemas.Key, Group: true})
	own.LabelDelay = "3d"
	b.ok(b.store.SetSchema(own))
	b.refuses(b.on(0, 0), "set a longer window")
	own.LabelDelay, own.SplitBy = "1d", "1d"
	b.ok(b.store.SetSchema(own))
	b.refuses(b.on(0, 0), "remove splitBy")
	own.LabelDelay, own.Columns[len(own.Columns)-2].Inherit = "1d", true
	b.ok(b.store.SetSchema(own))
	b.refuses(b.on(0, 0), "the rows of a group depend on each other")
}

func TestQueriesOfTheLabelSkipWaitingRows(t *testing.T) {
	t.Parallel()
	b, delayed := withOrders(t, "", 300, 300, store.Train), ordersSchema()
	delayed.LabelDelay = "30d"
	table := b.Tables.Main()
	if err := table.SetSchema(delayed); err != nil {
		t.Fatal(err)
	}
	mature := int64(fedtest.Must(table.Count(store.Train)))
	for by, want := range map[string]int64{"kind": 300, "paid": mature} {
		q := &query.Question{Parts: []query.Part{{By: []string{by}}}}
		var rows int64
		answer := fedtest.Must(q.Plan(ordersSchema())).Answer(b.do(queryTask(q)).Scalars)
		for _, c := range answer.Tables[0].Cells {
			rows += c.Rows
		}
		if rows != want || mature < 150 || mature > 250 {
			t.Errorf("%d rows by %s, with %d mature rows", rows, by, mature)
		}
	}
}
