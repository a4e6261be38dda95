// Package history computes the features that schemas.History describes: lagged label means, counts
// and recency of an entity's earlier rows. Training, evaluation and serving all call Recipe.Fill.
//
// The features of a row read only what was known when it would have been predicted. They therefore
// do not depend on whether the index already holds that row or later ones.
//
//	index := history.NewIndex(job)
//	index.Add(table, row, labelIsFinal) // for each of a node's rows
//	history.NewRecipe(job).Fill(index, row)
package history
