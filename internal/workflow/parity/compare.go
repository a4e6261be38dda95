// Package parity compares a model that choir has imported with what it answered at home. The
// model answers raw rows with the code that a node serves with, so a difference shows any fault of
// the schema, the converter or the import.
package parity

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"

	"choir.example/internal/data/schemas"
	"choir.example/internal/modelimport"
	"choir.example/internal/predict/predictor"
	"choir.example/internal/predict/scoring"
	"choir.example/internal/present/format"
	"choir.example/internal/usererr"
	"choir.example/model"
)

// Answered has rows, and the original's answers to them.
type Answered struct {
	File  string
	Codes []string // the columns that the model already reads as their numbers
	Rows  []schemas.Row
	Lines []int
	// for each row: a number, or the probabilities or logits of the classes in the schema's order.
	// A single one is that of the second of two classes.
	Answers [][]float32

	Unmatched []modelimport.UnmatchedCategories
}

// comparison holds both models' answers as numbers, or as probabilities. Of two classes it has the
// second.
type comparison struct {
	Answered
	scorer    scoring.Scorer
	label     *schemas.Column
	want, got [][]float64
	tolerance float64 // by which any answer may differ
}

// Compare returns an error if the model answers some row otherwise. The error names rows, and its
// hint the likely cause. The model must be native, and there must be rows. For a recommender see
// CompareItems.
func Compare(m *model.Model, a Answered) error {
	c, differing, err := compared(m, a)
	if err != nil || len(differing) == 0 {
		return err
	}
	return usererr.WithHint(c.report(differing), c.diagnose(differing))
}

// Differing counts the rows that the model answers otherwise; all if it cannot be compared.
func Differing(m *model.Model, a Answered) int {
	_, differing, err := compared(m, a)
	if err != nil {
		return len(a.Rows)
	}
	return len(differing)
}

func compared(m *model.Model, a Answered) (c *comparison, differing []int, _ error) {
	c = &comparison{Answered: a, label: m.Schema.LabelColumn()}
	release, err := predictor.New(m)
	if err != nil {
		return nil, nil, err
	}
	c.scorer = scoring.Scorer{Model: m, Release: release}
	if err := c.loadReference(); err != nil {
		return nil, nil, err
	}
	if c.got, err = c.predict(a.Rows); err != nil {
		return nil, nil, err
	}
	for i := range a.Rows {
		if !c.agree(c.got[i], c.want[i]) {
			differing = append(differing, i)
		}
	}
	return c, differing, nil
}

// predict returns the model's answers.
func (c *comparison) predict(rows []schemas.Row) (all [][]float64, _ error) {
	answers, err := c.scorer.Score(scoring.Question{Items: 1}, rows, nil)
	if err != nil {
		return nil, err
	}
	for _, t := range answers.Outputs {
		if slices.Contains([]string{"value", "probability", "probabilities"}, t.Name) {
			for row := range slices.Chunk(t.Numbers, max(t.Width, 1)) {
				all = append(all, secondOfTwo(row))
			}
			return all, nil
		}
	}
	return nil, errors.New("the model gives no numbers to compare")
}

func secondOfTwo(row []float64) []float64 {
	if len(row) == 2 {
		return row[1:]
	}
	return row
}

// Float32 sums in another order give such differences: absolute ones, and ones relative to a
// probability, or to the spread of numbers.
const absTolerance, relTolerance = 1e-5, 1e-3

func (c *comparison) agree(got, want []float64) bool {
	for k, x := range want {
		most := c.tolerance + absTolerance*math.Abs(x)
		if c.label.Kind != schemas.Numeric {
			most = c.tolerance + absTolerance + relTolerance*min(x, 1-x)
		}
		if !(math.Abs(got[k]-x) <= most) {
			return false
		}
	}
	return true
}

// report names the rows that differ most.
func (c *comparison) report(differing []int) error {
	const named = 3
	worst := func(row int) (class int, by float64) {
		for k, x := range c.want[row] {
			if d := math.Abs(c.got[row][k] - x); d > by {
				class, by = k, d
			}
		}
		return class, by
	}
	rows := slices.SortedStableFunc(slices.Values(differing), func(a, b int) int {
		_, byA := worst(a)
		_, byB := worst(b)
		return cmp.Compare(byB, byA)
	})
	var lines []string
	for _, row := range rows[:min(len(rows), named)] {
		k, _ := worst(row)
		text := fmt.Sprintf("line %d gets %.4g for %.4g", c.Lines[row], c.got[row][k], c.want[row][k])
		if len(c.want[row]) > 1 {
			text += fmt.Sprintf(" (class %.40q)", c.label.Categories[k])
		}
		lines = append(lines, text)
	}
	return fmt.Errorf("%s: the model answers %d of %s otherwise than the original: %s", c.File,
		len(rows), format.Count(len(c.Rows), "row"), strings.Join(lines, "; "))
}
