package infer

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"choir.example/internal/data/schemas"
	"choir.example/internal/present/format"
)

// A table holds any number of items, but a schema that leaves its owner lists only those that fit
// in a job.

// countedPerListed is how many times more items a draft counts than it can list.
const countedPerListed = 4

// itemCounts counts the most frequent values of a column in bounded memory. When it is full, it
// forgets the rarer half, so the counts are then lower bounds.
type itemCounts struct {
	rows  map[string]int
	bytes int
}

func newItemCounts(rows map[string]int) *itemCounts {
	c := &itemCounts{rows: rows}
	for item := range rows {
		c.bytes += len(item) + wordOverhead
	}
	return c
}

func (c *itemCounts) add(item string) {
	if c.rows[item] == 0 {
		if len(c.rows) >= countedPerListed*schemas.MaxNames ||
			c.bytes >= countedPerListed*schemas.MaxListBytes {
			c.forgetRarerHalf()
		}
		c.bytes += len(item) + wordOverhead
	}
	c.rows[strings.Clone(item)]++ // a key must not keep its row in memory
}

func (c *itemCounts) forgetRarerHalf() {
	items := slices.SortedFunc(maps.Keys(c.rows), func(a, b string) int {
		return cmp.Or(c.rows[b]-c.rows[a], strings.Compare(a, b))
	})
	for _, item := range items[len(items)/2:] {
		delete(c.rows, item)
		c.bytes -= len(item) + wordOverhead
	}
}

// items returns the counts of the column's values if they are taken to be items. It may be nil.
func (p *profile) items() map[string]int {
	if p.manyItems != nil {
		return p.manyItems.rows
	}
	return p.words
}

// listFrequentItems shortens a recommender's list to the most frequent items that fit in a job.
func listFrequentItems(out *Draft, p *profile) {
	label := out.Schema.LabelColumn()
	all := label.Categories
	counts := p.idCounts()
	listed := schemas.BestThatFit(nil, all, func(item string) int { return counts[item] })
	if len(listed) == len(all) {
		return
	}
	if out.allLabels == nil {
		out.allLabels = all
	}
	schemas.SetList(out.Schema, label, listed)
	out.Remarks = append(out.Remarks, fmt.Sprintf("column %s: the schema lists the %s; each node "+
		"recommends the others from its own counts", p.name,
		format.Count(len(listed), "most frequent item")))
}
