package totals

import (
	"fmt"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/internal/present/format"
)

// Grid makes the rows for the next steps of a table's series, with the plans that a user has given.
type Grid struct {
	recipe *Recipe
	table  *Table
	steps  int
	plans  map[cell][]float64
	// unused counts the rows of plans that match no forecast, and unplanned the reverse.
	unused, unplanned int
}

// cell identifies a forecast. A nil series stands for all of them.
type cell struct {
	series *Series
	step   int
}

// NewGrid returns a grid without plans.
func (r *Recipe) NewGrid(t *Table, steps int) *Grid {
	return &Grid{recipe: r, table: t, steps: steps, plans: map[cell][]float64{}}
}

// Plan takes the plans from a row of the job's schema. A row without a series applies to all series
// that have no value of their own.
func (g *Grid) Plan(row schemas.Row) error {
	r, t := g.recipe, g.table
	s, step := r.Locate(t, row)
	_, dated := t.wall(row[r.time])
	named := slices.ContainsFunc(r.entities[0], func(e extent) bool { return isGiven(row[e.from]) })
	switch {
	case !dated:
		return fmt.Errorf("column %s has no date", TimeColumn(r.schema))
	case step < t.End(), step >= t.End()+g.steps, named && (s == nil || !t.IsActive(s, t.End()-1)):
		g.unused++
		return nil
	}
	values, earlier := make([]float64, len(r.plans)), g.plans[cell{s, step}]
	for k, place := range r.plans {
		switch values[k] = row[place]; {
		case earlier == nil || !isGiven(earlier[k]):
		case isGiven(values[k]) && values[k] != earlier[k]:
			return fmt.Errorf("an earlier row plans another %s for the same %s at %s",
				r.schema.History.Plans[k], r.schema.History.By[0], t.Date(step))
		default:
			values[k] = earlier[k]
		}
	}
	g.plans[cell{s, step}] = values
	return nil
}

// CheckUsed returns an error if there are plans, but none applies to any forecast.
func (g *Grid) CheckUsed() error {
	if g.unused == 0 || len(g.plans) > 0 {
		return nil
	}
	return fmt.Errorf("no row of the plans is for a series with recent sales and for %s to %s",
		g.table.Date(g.table.End()), g.table.Date(g.table.End()+g.steps-1))
}

// Rows returns a series' rows for Recipe.Complete, one for each step.
func (g *Grid) Rows(s *Series) (rows []schemas.Row) {
	for step := g.table.End(); step < g.table.End()+g.steps; step++ {
		row, planned := g.recipe.Row(g.table, s, step), 0
		for k, place := range g.recipe.plans {
			for _, values := range [...][]float64{g.plans[cell{s, step}], g.plans[cell{nil, step}]} {
				if values != nil && isGiven(values[k]) {
					row[place], planned = values[k], planned+1
					break
				}
			}
		}
		if planned < len(g.recipe.plans) {
			g.unplanned++
		}
		rows = append(rows, row)
	}
	return rows
}

// Warnings describes the plans and the rows so far that have not matched.
func (g *Grid) Warnings() (all []string) {
	if g.unused > 0 {
		all = append(all, fmt.Sprintf("ignored %s of plans for series without recent sales, or outside "+
			"%s to %s", format.Count(g.unused, "row"), g.table.Date(g.table.End()),
			g.table.Date(g.table.End()+g.steps-1)))
	}
	if g.unplanned > 0 {
		all = append(all, "the plans lack values for "+format.Count(g.unplanned, "forecast")+
			"; used each series' most frequent recent value")
	}
	return all
}

// PlanColumns returns the columns of a file of plans: the series, the time and the plans.
func PlanColumns(s *schemas.Schema) []string {
	return slices.Concat(schemas.EntityColumns(s, s.History.By[0]), []string{TimeColumn(s)},
		s.History.Plans)
}
