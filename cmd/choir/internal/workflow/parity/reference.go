package parity

import (
	"fmt"
	"math"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/internal/eval"
	"choir.example/internal/usererr"
)

// loadReference prepares the original model's predictions for the comparison. It derives the
// comparison's tolerance from the precision with which they were written.
func (c *comparison) loadReference() error {
	width, classes := len(c.Predictions[0]), max(len(c.label.Categories), 2)
	switch {
	case c.label.Kind == schemas.Numeric && width != 1:
		return usererr.WithHint(fmt.Errorf("each row has %d reference predictions, but label %s is a "+
			"single number", width,
			c.label.Name), "write only the predicted number, without an index column")
	case c.label.Kind != schemas.Numeric && width != classes && (width != 1 || classes != 2):
		return usererr.WithHint(fmt.Errorf("each row has %d reference predictions, but label %s has "+
			"%d classes", width,
			c.label.Name, classes), "write the probability of each class, in the schema's order")
	}
	var all []float64
	for _, x := range slices.Concat(c.Predictions...) {
		all = append(all, float64(x))
	}
	c.tolerance = roundingError(all)
	switch {
	case c.label.Kind == schemas.Numeric:
		// choir clips its predictions to the label's range, so clip the original model's
		// predictions too before comparing them.
		for i, x := range all {
			all[i] = min(max(x, c.label.Min), c.label.Max)
		}
		_, stdDev := eval.MeanStdDev(all)
		c.tolerance += relTolerance * stdDev
	case slices.Min(all) < 0 || slices.Max(all) > 1:
		for row := range slices.Chunk(all, width) {
			eval.ToProbabilities(row)
		}
	}
	for row := range slices.Chunk(all, width) {
		c.want = append(c.want, secondOfTwo(row))
	}
	return nil
}

// roundingError estimates the maximum rounding error of numbers that were written to a file with a
// limited number of decimals. It assumes that the numbers are accurate to at least three decimals.
// Numbers with fewer decimals are often exact, like the vote fractions of a random forest.
func roundingError(all []float64) float64 {
	for step := 1e-3; step > absTolerance/2; step /= 10 {
		between := func(x float64) bool {
			return math.Abs(x-step*math.Round(x/step)) > 1e-7*math.Abs(x) // allow for float32 precision
		}
		if !slices.ContainsFunc(all, between) {
			return step / 2
		}
	}
	return 0
}
