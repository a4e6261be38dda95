// Package data reads and describes training data. A [Schema] defines the meaning of each column of
// a file, and the readers validate files against it. Federated [Statistics] standardise the
// features without any row leaving its node.
//
//	schema, err := data.ParseSchema(json)
//	err = data.ReadCSV(file, "sessions.csv", schema, func(line int, row data.Row) error { … })
//	sums := data.Collect(schema, rows)              // integers; summed over all nodes
//	stats, err := data.NewStatistics(schema, sums)  // means, deviations, frequencies
//	stats.Features(row, x)                          // the model's input
//
// Rows stay on the node that holds them; only the sums are sent. The package is independent of a
// model's layers.
//
// The types are aliases and the functions are wrappers for the packages under internal/data, which
// have the full documentation.
package data
