package tryout

import (
	"fmt"
	"math/rand/v2"
	"slices"

	"choir.example/internal/data/totals"
	"choir.example/internal/present/format"
	"choir.example/internal/usererr"
)

const (
	// maxTotals bounds the examples of all nodes together, because zeros can far outnumber lines.
	maxTotals = 1 << 20
	// maxHypotheticalTotals skips a hypothetical federation that would take most of a long run.
	maxHypotheticalTotals = 50_000
)

// loadTotals is loadFleet for a schema with totals. Its records are each node's totals.
func loadTotals(c Config) (*fleet, error) {
	tables, keys, lines, err := c.sumLines()
	shards := make([]shard, len(tables))
	if err == nil && lines > 0 && !c.isOneShop() {
		shards, err = c.shards(keys, nil)
	}
	if err != nil {
		return nil, err
	}
	f := &fleet{oneShop: c.isOneShop(), totals: &Totals{Lines: lines}}
	if len(c.Files) == 1 && c.NodesBy != "" {
		f.groups = groupsOf(shards)
	}
	var all []*record
	rng := rand.New(rand.NewPCG(c.Seed, 0))
	recipe := totals.NewRecipe(c.Schema)
	when, _ := c.Schema.Place(totals.TimeColumn(c.Schema))
	for i, table := range tables {
		h := shard{name: shards[i].name}
		for _, row := range sampleOf(recipe.Examples(table), maxTotals/len(tables), rng) {
			r := &record{row: row, nodeKey: h.name, time: row[when], table: table}
			h.records = append(h.records, r)
		}
		if h.records == nil {
			f.testSplit.SkippedNodes = append(f.testSplit.SkippedNodes, h.name)
		}
		f.totals.add(h.name, table.Census(), len(h.records))
		shards[i], all = h, append(all, h.records...)
	}
	markGroups(c.Schema, all)
	f.series = declaredSeries(c.Schema, all)
	f.series.Horizon = c.Schema.History.Horizon
	shards = slices.DeleteFunc(shards, func(h shard) bool { return h.records == nil })
	f.splitRows(c.Schema, shards, rng)
	if len(all) < minRows || !f.testSplit.Newest {
		return nil, usererr.WithHint(fmt.Errorf("too few totals to test a forecast: the lines cover %s "+
			"of %s. %s", format.Count(f.totals.knownSteps, "complete step"), c.Schema.History.Step,
			f.totals.Note()), fmt.Sprintf("export a longer period, ideally five times the horizon of %s "+
			"or more; at least %d totals over several steps are required", f.series.Horizon, minRows))
	}
	f.capLeads(recipe)
	f.addNaive(recipe)
	if f.oneShop && len(all) <= maxHypotheticalTotals {
		parts := &fleet{series: new(*f.series), whole: f}
		parts.splitRows(c.Schema, randomShards(atomicGroups(c.Schema, all), len(all), rng), rng)
		if parts.testSplit.From == f.testSplit.From { // the leads are capped for this cutoff
			parts.addNaive(recipe)
			f = parts
		}
	}
	return f, c.checkLabelVaries(all, all)
}

// sampleOf deletes elements at random until about n are left.
func sampleOf[T any](all []T, n int, rng *rand.Rand) []T {
	return slices.DeleteFunc(all, func(T) bool { return rng.IntN(len(all)) >= n })
}

// testPeriod returns a node's totals, and the step before its test rows. No model has trained on a
// later total, so that step is the earliest origin of a fair forecast.
func (n *node) testPeriod(recipe *totals.Recipe) (_ *totals.Table, origin int) {
	first := n.testRecords[0]
	_, step := recipe.Locate(first.table, first.row)
	return first.table, step - 1
}

// capLeads shortens the lead times that reach back into the training period.
func (f *fleet) capLeads(recipe *totals.Recipe) {
	for _, n := range f.evaluated {
		table, origin := n.testPeriod(recipe)
		for _, r := range n.testRecords {
			if _, step := recipe.Locate(table, r.row); recipe.Lead(r.row) > step-origin {
				recipe.FillAt(table, r.row, step-origin)
			}
		}
	}
}

// addNaive gives each test row the baselines' forecasts at its lead time.
func (f *fleet) addNaive(recipe *totals.Recipe) {
	for i, n := range f.evaluated {
		for _, r := range n.testRecords {
			f.evaluated[i].naive = append(f.evaluated[i].naive, recipe.Naive(r.table, r.row))
		}
	}
}
