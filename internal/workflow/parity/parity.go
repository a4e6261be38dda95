// Package parity checks that an imported model reproduces the predictions of the original. The
// model predicts raw rows with the code that nodes serve with, so a mismatch exposes errors in the
// schema, the converter or the import. The package also finds the likely cause.
//
//	result, err := parity.Check(parity.Config{Model: m, Rows: rows, Lines: lines, Predictions: p})
//
// It reads no files and prints nothing.
package parity

import (
	"choir.example/internal/data/schemas"
	"choir.example/internal/modelimport"
	"choir.example/internal/predict/matrixfile"
	"choir.example/model"
)

// Config has an imported model, rows, and the original's predictions for them. Without Predictions
// and Rankings nothing is compared, and Check only looks for likely errors.
type Config struct {
	Model *model.Model
	Rows  []schemas.Row // at least one
	Lines []int         // line number of each row, for Result.Examples

	// Predictions has, for each row, a number, or the probabilities or logits of the classes in the
	// schema's order. For two classes, a single value is that of the second.
	Predictions [][]float32
	// Rankings has a recommender's best items for each row. The original may or may not have left
	// out the owner's earlier items. Its scores are logits, a softmax over any items, or sigmoids.
	Rankings []matrixfile.Ranking

	Mapping   InputMapping // a comparison needs only its Codes
	Unmatched []modelimport.UnmatchedCategories
}

// Result is the outcome of a check. The model has passed if Mismatches is 0.
type Result struct {
	Rows    int // number of rows checked; a sample if the model is very large
	Clipped int // rows whose prediction is outside the label's range; nodes serve the nearest end

	Mismatches int      // rows whose prediction differs from the original's
	Examples   []string // describe up to maxExamples of them
	Hint       string   // their likely cause, and the fix

	Warnings []string // likely errors that only a comparison can rule out; nil if there was one
}

const maxExamples = 3

// Check compares the model with the original's predictions. An error means that they cannot be
// compared.
func Check(cfg Config) (r Result, err error) {
	if cfg.Model, err = cfg.Model.Native(); err != nil {
		return r, err
	}
	sample := cfg.sample()
	switch {
	case cfg.Rankings != nil:
		// Histories come from all rows, not only from the sample.
		owned := schemas.NewHoldings(cfg.Model.Schema, cfg.Rows).Before(cfg.Rows)
		r, err = compareRankings(sample, Sample(owned, len(sample.Rows)))
	case cfg.Predictions != nil:
		r, err = comparePredictions(sample)
	default:
		r.Warnings = inputWarnings(cfg.Model, cfg.Rows, cfg.Mapping)
		if warning := outputWarning(cfg.Model, cfg.Rows); warning != "" {
			r.Warnings = append(r.Warnings, warning)
		}
	}
	r.Rows, r.Clipped = len(sample.Rows), countClipped(cfg.Model, sample.Rows)
	return r, err
}

// sample returns the configuration with as many rows as a bounded amount of work allows. Only large
// image models reach the bound.
func (cfg Config) sample() Config {
	const maxFLOPs = 2e12
	n := affordableRows(cfg.Model, len(cfg.Rows), maxFLOPs)
	cfg.Rows, cfg.Lines = Sample(cfg.Rows, n), Sample(cfg.Lines, n)
	cfg.Predictions, cfg.Rankings = Sample(cfg.Predictions, n), Sample(cfg.Rankings, n)
	return cfg
}

// affordableRows returns how many rows the model predicts within maxFLOPs, up to maxRows.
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
