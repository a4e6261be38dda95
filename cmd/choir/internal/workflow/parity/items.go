package parity

import (
	"fmt"
	"math"
	"slices"
	"strconv"

	"choir.example/cmd/choir/internal/matrixfile"
	"choir.example/internal/data/schemas"
	"choir.example/model/task"
)

// compareRankings compares an imported recommender with the original and counts the rows on which
// they disagree. For each row, the original provides a list of top items. The imported model
// disagrees if it scores a listed item differently, or ranks an unlisted item above a listed one.
//
// owned[i] holds the items that the customer in row i already had. `owned` may be empty.
func compareRankings(cfg Config, owned [][]int32) (Result, error) {
	m := cfg.Model
	objective, err := task.OfModel(m)
	if err != nil {
		return Result{}, err
	}
	var scores []float64
	for _, best := range cfg.Rankings {
		for _, z := range best.Scores {
			scores = append(scores, float64(z))
		}
	}
	c := itemComparison{m.Schema.LabelColumn(), roundingError(scores)}
	transforms := []scoreTransform{asLogits}
	if slices.Min(scores) >= 0 && slices.Max(scores) <= 1 {
		transforms = []scoreTransform{asSoftmax, asSigmoids, asLogits}
	}
	mismatches := make([][]string, len(transforms))
	p, excluded := m.Predictor(), task.RuledOut(objective, owned)
	x, logits := make([]float32, m.Network.Inputs()), make([]float32, m.Network.Outputs())
	offered := slices.Clone(logits)
	for i, row := range cfg.Rows {
		m.Statistics.Features(row, x)
		p.Predict(x, logits)
		task.Outputs(objective, fixedPredictor(logits)).Predict(x, offered)
		if len(excluded) > 0 {
			task.LeaveOut(offered, excluded[i:i+1])
		}
		for k, transform := range transforms {
			if text := c.mismatch(cfg.Rankings[i], logits, offered, transform); text != "" {
				mismatches[k] = append(mismatches[k], fmt.Sprintf("line %d %s", cfg.Lines[i], text))
			}
		}
	}
	fewest := slices.MinFunc(mismatches, func(a, b []string) int { return len(a) - len(b) })
	if len(fewest) == 0 {
		return Result{}, nil
	}
	const hint = "check that: (1) the reference predictions are in row order; (2) they exclude only " +
		"items that the customer already has; (3) the original model received each history in choir's " +
		"format (the items before the row's own item, newest last, padded with leading zeros)"
	return Result{Mismatches: len(fewest), Examples: fewest[:min(len(fewest), maxExamples)],
		Hint: hint}, nil
}

// fixedPredictor is a predictor that always returns the same outputs.
type fixedPredictor []float32

func (g fixedPredictor) Predict(_, outputs []float32) { copy(outputs, g) }

// A scoreTransform converts an item's logit to the kind of score that the original model outputs.
// Logits may be offset by an unknown constant, so the top item's logit and score serve as a
// reference point. `slope` is the derivative of the score with respect to the logit.
type scoreTransform func(logit, topLogit, topScore float64) (score, slope float64)

func asLogits(logit, topLogit, topScore float64) (float64, float64) {
	return topScore + logit - topLogit, 1
}

func asSoftmax(logit, topLogit, topScore float64) (float64, float64) {
	p := topScore * math.Exp(logit-topLogit)
	return p, p
}

func asSigmoids(logit, _, _ float64) (float64, float64) {
	p := 1 / (1 + math.Exp(-logit))
	return p, p * (1 - p)
}

type itemComparison struct {
	label     *schemas.Column
	tolerance float64 // error that rounding may have added to the original model's scores
}

// mismatch compares, for one row, the imported model's logits with the original model's top items
// (`best`). It returns a description of the disagreement, or "" if they agree. `offered` is a copy
// of `logits` with -Inf for each item that a node would never recommend.
func (c itemComparison) mismatch(
	best matrixfile.Ranking, logits, offered []float32, transform scoreTransform,
) string {
	const float32Epsilon = 2e-7 // precision of a float32 near 1
	topLogit, topScore := float64(logits[best.Items[0]]), float64(best.Scores[0])
	near := relTolerance + absTolerance*math.Abs(topLogit)
	for k, id := range best.Items {
		got, slope := transform(float64(logits[id]), topLogit, topScore)
		want := float64(best.Scores[k])
		if !(math.Abs(got-want) <= 2*c.tolerance+float32Epsilon+near*slope) {
			return fmt.Sprintf("predicts %.4g instead of %.4g (item %s)", got, want, c.name(int(id)))
		}
	}
	last := len(best.Items) - 1
	cutoff := float64(logits[best.Items[last]]) + near
	for id, z := range offered {
		if !(float64(z) > cutoff) || slices.Contains(best.Items, int32(id)) {
			continue
		}
		// This item is not in the original model's top list, but the imported model ranks it above
		// that list's last item. This is acceptable if the two items have the same float32 score,
		// because tied items may come in any order. Saturated sigmoids cause such ties.
		got, _ := transform(float64(z), topLogit, topScore)
		if float32(got) != best.Scores[last] {
			return fmt.Sprintf("ranks item %s above item %s", c.name(id), c.name(int(best.Items[last])))
		}
	}
	return ""
}

func (c itemComparison) name(id int) string {
	if len(c.label.Categories) > 0 {
		return fmt.Sprintf("%.40q", c.label.Categories[id-1])
	}
	return strconv.Itoa(id)
}
