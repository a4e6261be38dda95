// Package totals turns order lines into the examples of a forecast; see schemas.History.Totals.
// Nodes, choir try and all commands that read files share it.
//
// A [Survey] reads the lines once, and finds the steps whose totals are known. A [Builder] reads them
// again, and sums them into a [Table]. The table yields one row per series and known step, zeros
// included. A [Recipe] gives such a row its features, from the totals up to one lead time before it.
//
//	table := totals.Of(job, now, lines)
//	examples := totals.NewRecipe(job).Examples(table)
//
// Nothing here is stored, so late, corrected and erased lines take effect in the next table.
package totals
