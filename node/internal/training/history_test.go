package training

import (
	"testing"

	"choir.example/internal/job/query"
	"choir.example/node/internal/nodetest"
	"choir.example/node/internal/storetest"
	"choir.example/node/store"
)

func TestANodeRefusesSharedHistoryInAPrivateJob(t *testing.T) {
	t.Parallel()
	b, own := newPrivateTrainer(t, 1, .5), nodetest.Payments(t)
	table, err := b.Tables.SetSchema("", own)
	b.ok(err)
	storetest.Import(t, table, store.Train, "n,customer,at,y,terminal\n1,c,2024-01-01,1,t\n")
	for user, want := range map[string]string{"": "set user", "customer": "write by: [customer]"} {
		b.settings.Privacy.User = user
		task := b.round(0, 0)
		task.Job.Schema = own.WithoutKeys().Encode()
		b.refuses(task, want)
	}
}

func TestQueriesReadNoHistory(t *testing.T) {
	for _, part := range []query.Part{
		{By: []string{"terminal"}}, {Measures: []query.Measure{{Column: "terminal_mean_7"}}},
	} {
		_, err := (&query.Question{Parts: []query.Part{part}}).Plan(nodetest.Payments(t).WithoutKeys())
		nodetest.WantError(t, err, "queries may not read it")
	}
}
