package parity

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/internal/predict/predictor"
	"choir.example/internal/predict/scoring"
)

// comparison holds the predictions of the original model (want) and the imported model (got), as
// numbers or probabilities. For binary classification it holds only the probability of the second
// class.
type comparison struct {
	Config
	scorer    scoring.Scorer
	label     *schemas.Column
	want, got [][]float64
	tolerance float64 // absolute difference allowed for every prediction
}

// comparePredictions compares an imported classifier or regressor with the original.
func comparePredictions(cfg Config) (Result, error) {
	c, differing, err := newComparison(cfg)
	if err != nil || len(differing) == 0 {
		return Result{}, err
	}
	return Result{Mismatches: len(differing), Examples: c.examples(differing),
		Hint: c.diagnose(differing)}, nil
}

// newComparison runs the imported model on the rows, and compares its predictions with those of the
// original model. `differing` lists the indices of the rows on which the two models disagree.
func newComparison(cfg Config) (c *comparison, differing []int, _ error) {
	m := cfg.Model
	c = &comparison{Config: cfg, label: m.Schema.LabelColumn()}
	release, err := predictor.New(m)
	if err != nil {
		return nil, nil, err
	}
	c.scorer = scoring.Scorer{Model: m, Release: release}
	if err := c.loadReference(); err != nil {
		return nil, nil, err
	}
	if c.got, err = c.predict(cfg.Rows); err != nil {
		return nil, nil, err
	}
	for i := range cfg.Rows {
		if !c.agree(c.got[i], c.want[i]) {
			differing = append(differing, i)
		}
	}
	return c, differing, nil
}

// predict returns the imported model's predictions.
func (c *comparison) predict(rows []schemas.Row) (all [][]float64, _ error) {
	scored, err := c.scorer.Score(scoring.Request{Items: 1}, rows, nil)
	if err != nil {
		return nil, err
	}
	for _, t := range scored.Outputs {
		if slices.Contains([]string{"value", "probability", "probabilities"}, t.Name) {
			for row := range slices.Chunk(t.Numbers, max(t.Width, 1)) {
				all = append(all, secondOfTwo(row))
			}
			return all, nil
		}
	}
	return nil, errors.New("the model has no numeric output to compare")
}

func secondOfTwo(row []float64) []float64 {
	if len(row) == 2 {
		return row[1:]
	}
	return row
}

// absTolerance and relTolerance allow for the rounding differences that arise when float32 values
// are summed in a different order. For a classifier, relTolerance is relative to the predicted
// probability. For a regressor, it is relative to the standard deviation of the predictions.
const absTolerance, relTolerance = 1e-5, 1e-3

func (c *comparison) agree(got, want []float64) bool {
	for k, x := range want {
		limit := c.tolerance + absTolerance*math.Abs(x)
		if c.label.Kind != schemas.Numeric {
			limit = c.tolerance + absTolerance + relTolerance*min(x, 1-x)
		}
		if !(math.Abs(got[k]-x) <= limit) {
			return false
		}
	}
	return true
}

// examples describes the rows whose predictions differ most.
func (c *comparison) examples(differing []int) (lines []string) {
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
	for _, row := range rows[:min(len(rows), maxExamples)] {
		k, _ := worst(row)
		text := fmt.Sprintf("line %d predicts %.4g instead of %.4g", c.Lines[row], c.got[row][k],
			c.want[row][k])
		if len(c.want[row]) > 1 {
			text += fmt.Sprintf(" (class %.40q)", c.label.Categories[k])
		}
		lines = append(lines, text)
	}
	return lines
}
