package acceptance

import (
	"math"

	"choir.example/internal/data/schemas"
)

// groupOf returns a function that gives the values of a row's group column. It gives nil for a row
// without a group.
func groupOf(schema *schemas.Schema) func(schemas.Row) schemas.Row {
	k := schemas.GroupIndex(schema)
	if k < 0 {
		return func(schemas.Row) schemas.Row { return nil }
	}
	from, to := schema.Place(schema.Columns[k].Name)
	return func(row schemas.Row) schemas.Row {
		if math.IsNaN(row[from]) {
			return nil
		}
		return row[from:to]
	}
}

// groupNumbers numbers the groups of rows in order of appearance. A row without a group is a group
// of its own.
type groupNumbers struct {
	ofRow []int
	known map[float64]int
	count int
}

func (g *groupNumbers) add(group schemas.Row) {
	n := g.count
	if group != nil {
		if g.known == nil {
			g.known = map[float64]int{}
		}
		if earlier, ok := g.known[group[0]]; ok {
			n = earlier
		}
		g.known[group[0]] = n
	}
	g.ofRow, g.count = append(g.ofRow, n), max(g.count, n+1)
}

// sum returns one loss per group, because the rows of a group are not independent samples. The sums
// are scaled so that their mean equals the mean of the rows' losses.
func (g *groupNumbers) sum(losses []float32) []float32 {
	sums, scale := make([]float32, g.count), float32(g.count)/float32(len(losses))
	for i, loss := range losses {
		sums[g.ofRow[i]] += loss * scale
	}
	return sums
}
