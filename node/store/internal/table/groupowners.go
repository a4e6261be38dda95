package table

import (
	"math"

	"choir.example/internal/data/schemas"
	"choir.example/node/store/internal/sorter"
)

// GroupOwners finds the groups whose rows belong to more than one owner, in bounded memory. Its
// methods do nothing if it is nil.
type GroupOwners struct {
	groups  *schemas.Keys
	owners  []int // offsets of the owner columns in a row
	byGroup *sorter.Sorter
}

// NewGroupOwners returns nil unless the schema has a group column and a different owner column. The
// caller must close the result.
func (t *Table) NewGroupOwners(schema *schemas.Schema) *GroupOwners {
	g := &GroupOwners{groups: schemas.GroupKeys(schema), byGroup: t.newSorter()}
	for i := range schema.Columns {
		if c := &schema.Columns[i]; c.Owner && !c.Group {
			at, _ := schema.Place(c.Name)
			g.owners = append(g.owners, at)
		}
	}
	if g.groups == nil || g.owners == nil {
		return nil
	}
	return g
}

// Close releases the temporary file.
func (g *GroupOwners) Close() {
	if g != nil {
		g.byGroup.Close()
	}
}

// Add records the group and the owners of a row.
func (g *GroupOwners) Add(line int, row schemas.Row) (err error) {
	if g == nil {
		return nil
	}
	group, grouped := RowKey(g.groups, row)
	for k, at := range g.owners {
		if err == nil && grouped && !math.IsNaN(row[at]) {
			err = g.byGroup.Add(KeyRecord(group, k, math.Float64bits(row[at]), uint64(line)))
		}
	}
	return err
}

// Mixed returns the number of groups with several owners, the number of groups with any, and two
// conflicting lines of one group.
func (g *GroupOwners) Mixed() (mixed, groups int, lines [2]uint64, err error) {
	if g == nil {
		return 0, 0, lines, nil
	}
	var first sorter.Record
	var counted uint64 // hash of the last group that was counted
	err = g.byGroup.Each(func(r *sorter.Record) error {
		if r[0] != first[0] {
			groups++
		}
		switch {
		case r[0] != first[0] || r[1] != first[1]:
			first = *r
		case r[2] != first[2] && r[0] != counted:
			mixed++
			counted = r[0]
			lines = [2]uint64{min(first[3], r[3]), max(first[3], r[3])}
		}
		return nil
	})
	return mixed, groups, lines, err
}
