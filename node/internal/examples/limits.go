package examples

import (
	"fmt"

	"choir.example/fedavg"
	"choir.example/internal/data/schemas"
	"choir.example/node/store"
)

const allRows = 1<<31 - 1

// Limit is the number of a part's rows that a round uses: the newest. A recommender trains on all,
// because counts must be whole.
func (b Budget) Limit(schema *schemas.Schema, part store.Part) int {
	switch {
	case part != store.Train:
		return min(b.MaxRows, fedavg.MaxExamples)
	case schema.LabelColumn().Kind == schemas.ID:
		return allRows
	}
	return b.MaxRows
}

// DescribeLimits says which rows of a table the node leaves out, and what sets the limit.
// Predictions know the histories of so many rows, or with 0 of all.
func (b Budget) DescribeLimits(table *store.Store, historyRows int) (cuts []string) {
	sn := table.Snapshot()
	defer sn.Close()
	schema := sn.Schema()
	if schema == nil {
		return nil
	}
	cut := func(who string, maxRows, n int, rows, why string) {
		if n > maxRows {
			cuts = append(cuts, fmt.Sprintf("%s use the newest %d of the %d %s of %s; %s", who, maxRows, n,
				rows, schema.Name, why))
		}
	}
	why := "round_rows in the node's configuration sets the limit"
	cut("rounds", b.Limit(schema, store.Train), sn.Count(store.Train), "training rows", why)
	if b.MaxRows >= fedavg.MaxExamples {
		why = "no round can evaluate more"
	}
	cut("rounds", b.Limit(schema, store.Validation), sn.Count(store.Validation), "validation rows",
		why)
	if historyRows > 0 && schemas.NewHoldings(schema, nil) != nil {
		cut("histories in predictions", historyRows, countAll(sn), "rows",
			"memory in the node's configuration sets the limit")
	}
	return cuts
}

// countAll counts the rows of all parts.
func countAll(sn *store.Snapshot) (n int) {
	for _, part := range store.Parts() {
		n += sn.Count(part)
	}
	return n
}
