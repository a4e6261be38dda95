package data_test

import (
	"fmt"
	"log"
	"slices"
	"strings"

	"choir.example/model/data"
)

// Two nodes jointly standardise a column. They share only integer sums.
func Example() {
	schema, err := data.ParseSchema([]byte(`{"name": "visits", "unit": "visit", "label": "bought",
		"columns": [
			{"name": "pages", "kind": "numeric", "max": 100, "required": true},
			{"name": "bought", "kind": "boolean", "required": true}]}`))
	if err != nil {
		log.Fatal(err)
	}

	total := data.Collect(schema, nil)
	for _, file := range []string{"pages,bought\n10,no\n10,no\n", "pages,bought\n30,yes\n30,no\n"} {
		var rows []data.Row
		keep := func(_ int, row data.Row) error {
			rows = append(rows, slices.Clone(row))
			return nil
		}
		if err := data.ReadCSV(strings.NewReader(file), "visits.csv", schema, keep); err != nil {
			log.Fatal(err)
		}
		for i, n := range data.Collect(schema, rows) {
			total[i] += n
		}
	}

	statistics, err := data.NewStatistics(schema, total)
	if err != nil {
		log.Fatal(err)
	}
	// The mean is 20 pages, and the standard deviation 10.
	x, y := statistics.Matrix([]data.Row{{40, 1}})
	fmt.Printf("features %.1f, label %v\n", x, y)
	// Output: features [2.0], label [1]
}
