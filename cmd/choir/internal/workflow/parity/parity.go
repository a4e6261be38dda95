// Package parity checks that an imported model reproduces the predictions of the original model.
// The commands that import models use it. It predicts raw rows with the same code that nodes use
// for serving, so a mismatch exposes an error in the schema, the converter or the import. The
// package also diagnoses the likely cause.
//
//	result, err := parity.Check(parity.Config{Model: m, Rows: rows, Lines: lines, Predictions: p})
//
// It reads no files and prints nothing.
package parity

import (
	"choir.example/cmd/choir/internal/matrixfile"
	"choir.example/internal/data/schemas"
	"choir.example/internal/modelimport"
	"choir.example/model"
)

// Config holds an imported model, sample rows, and the original model's predictions for them (the
// reference predictions). If Predictions and Rankings are both nil, Check compares nothing and only
// lists likely errors.
type Config struct {
	Model *model.Model
	Rows  []schemas.Row // must not be empty
	Lines []int         // line number of each row, for Result.Examples

	// Predictions holds, for each row, either a number or the probabilities or logits of the
	// classes in the schema's order. For two classes, a single value refers to the second class.
	Predictions [][]float32
	// Rankings holds the original recommender's top items for each row. These lists may include or
	// exclude items that the customer already has. The scores may be logits, sigmoid outputs, or
	// softmax probabilities over any set of items.
	Rankings []matrixfile.Ranking

	// Mapping describes how the columns are passed to the model. Check uses Mapping.Codes to
	// diagnose mismatches. It uses the rest of Mapping only to list likely errors when the
	// original model's predictions are not available.
	Mapping   InputMapping
	Unmatched []modelimport.UnmatchedCategories
}

// Result is the outcome of a check. The model has passed if Mismatches is 0.
type Result struct {
	Rows int // number of rows checked; for a very large model, only a sample of rows is checked
	// Clipped is the number of predictions outside the label's range. Nodes clip such predictions
	// to the range.
	Clipped int

	Mismatches int      // number of rows whose prediction differs from the original model's
	Examples   []string // descriptions of up to maxExamples mismatches
	Hint       string   // likely cause of the mismatches, and the fix

	// These fields are set only if there are no reference predictions.
	Assumptions []string // likely errors
	Order       []string // the input columns, if the model receives several by position
}

const maxExamples = 3

// Check compares the imported model's predictions with the original's. It returns an error only if
// they cannot be compared; mismatches are reported in the Result.
func Check(cfg Config) (r Result, err error) {
	if cfg.Model, err = cfg.Model.Native(); err != nil {
		return r, err
	}
	sample := cfg.sample()
	switch {
	case cfg.Rankings != nil:
		// Build each customer's history from all rows, not only from the sampled rows.
		owned := schemas.NewHoldings(cfg.Model.Schema, cfg.Rows).Before(cfg.Rows)
		r, err = compareRankings(sample, Sample(owned, len(sample.Rows)))
	case cfg.Predictions != nil:
		r, err = comparePredictions(sample)
	default:
		r.Assumptions = inputAssumptions(cfg.Model, cfg.Rows, cfg.Mapping)
		if text := outputAssumption(cfg.Model, cfg.Rows); text != "" {
			r.Assumptions = append(r.Assumptions, text)
		}
		if inputs := inputsOf(cfg.Model.Schema, nil); cfg.Mapping.ByPosition && len(inputs) > 1 {
			for _, in := range inputs {
				r.Order = append(r.Order, in.Name)
			}
		}
	}
	r.Rows, r.Clipped = len(sample.Rows), countClipped(cfg.Model, sample.Rows)
	return r, err
}

// sample returns cfg with its rows subsampled to fit a fixed compute budget. Only large image
// models exceed the budget.
func (cfg Config) sample() Config {
	const maxFLOPs = 2e12
	n := affordableRows(cfg.Model, len(cfg.Rows), maxFLOPs)
	cfg.Rows, cfg.Lines = Sample(cfg.Rows, n), Sample(cfg.Lines, n)
	cfg.Predictions, cfg.Rankings = Sample(cfg.Predictions, n), Sample(cfg.Rankings, n)
	return cfg
}

// affordableRows returns how many rows the model can predict within maxFLOPs, up to maxRows.
func affordableRows(m *model.Model, maxRows int, maxFLOPs float64) int {
	const minRows = 20
	return int(min(float64(maxRows), max(minRows, maxFLOPs/float64(m.Network.FLOPs()+1))))
}

// Sample returns up to n evenly spaced rows.
func Sample[Row any](rows []Row, n int) []Row {
	picked := make([]Row, min(n, len(rows)))
	for i := range picked {
		picked[i] = rows[int64(i)*int64(len(rows))/int64(len(picked))]
	}
	return picked
}
