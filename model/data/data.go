// Package data reads and describes what a model learns from. A schema says what each column of a
// file means. Importers check files against it. Federated statistics standardise the features
// without moving any row. There are also readers for public data sets, and a built-in one.
//
//	schema, err := data.ParseSchema(json)
//	err = data.ReadCSV(file, "sessions.csv", schema, func(line int, row data.Row) error { … })
//	sums := data.Collect(schema, rows)              // integers; summed over all nodes
//	stats, err := data.NewStatistics(schema, sums)  // means, deviations, frequencies
//	stats.Features(row, x)                          // what a model sees
//
// Rows stay on the node that holds them, and only the sums travel. The package knows nothing about
// a model's layers.
//
// The types are aliases, and the functions call the packages below internal/data, where each has
// its full documentation.
package data
