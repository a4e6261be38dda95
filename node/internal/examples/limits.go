package examples

import (
	"fmt"

	"choir.example/fedavg"
	"choir.example/internal/data/schemas"
	"choir.example/internal/eval"
	"choir.example/node/store"
)

const allRows = 1<<31 - 1

// Limit returns the maximum number of rows that a round uses from one split. If the split has more
// rows, the round uses the newest. A recommender's training rows are not limited, because the
// recommender needs complete counts of each item.
func (b Budget) Limit(schema *schemas.Schema, part store.Part) int {
	switch {
	case part != store.Train && schema.Problem() == schemas.Texts:
		return min(b.MaxRows, eval.MaxScoredRows)
	case part != store.Train:
		return min(b.MaxRows, fedavg.MaxExamples)
	case schema.LabelColumn().Kind == schemas.ID:
		return allRows
	}
	return b.MaxRows
}

// DescribeLimits returns one message for each limit that makes the node skip rows of a table. The
// message names the setting that imposes the limit. historyRows limits how many rows are searched
// for a customer's history during a prediction; 0 means no limit.
func (b Budget) DescribeLimits(table *store.Store, historyRows int) (cuts []string) {
	sn := table.Snapshot()
	defer sn.Close()
	schema := sn.Schema()
	if schema == nil || schema.Problem() == schemas.Totals { // all lines enter the totals
		return nil
	}
	cut := func(who string, maxRows, n int, rows, why string) {
		if n > maxRows {
			cuts = append(cuts, fmt.Sprintf("%s use only the newest %d of the %d %s of %s; %s",
				who, maxRows, n,
				rows, schema.Name, why))
		}
	}
	why := "the limit is set by round_rows in the node's configuration"
	cut("rounds", b.Limit(schema, store.Train), sn.Count(store.Train), "training rows", why)
	if b.MaxRows >= fedavg.MaxExamples || b.Limit(schema, store.Validation) < b.MaxRows {
		why = "this is the maximum that a round can evaluate"
	}
	cut("rounds", b.Limit(schema, store.Validation), sn.Count(store.Validation), "validation rows",
		why)
	if historyRows > 0 && schemas.NewHoldings(schema, nil) != nil {
		cut("customer histories for predictions", historyRows, countAll(sn), "rows",
			"the limit is set by memory in the node's configuration")
	}
	return cuts
}

// countAll counts the rows of all splits, including those that wait for their outcome.
func countAll(sn *store.Snapshot) int {
	n := sn.Waiting()
	for _, part := range store.Parts() {
		n += sn.Count(part)
	}
	return n
}
