package parity

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"choir.example/internal/data/schemas"
	"choir.example/internal/predict/matrixfile"
	"choir.example/internal/present/format"
	"choir.example/internal/usererr"
	"choir.example/model"
	"choir.example/model/task"
)

// Ranked has rows, and the best items that the original recommender found for them.
type Ranked struct {
	File  string
	Rows  []schemas.Row
	Lines []int
	Owned [][]int32 // the items of each row's owner; may be empty
	Best  []matrixfile.Ranking
}

// CompareItems returns an error if a recommender scores the original's best items otherwise, or
// would offer another item before one of them. The original may have left out what the owner has,
// or not. Its scores are logits, a softmax over any items, or each item's sigmoid.
func CompareItems(m *model.Model, r Ranked) error {
	objective, err := task.OfModel(m)
	if err != nil {
		return err
	}
	var scores []float64
	for _, best := range r.Best {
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
	p, owned := m.Predictor(), task.RuledOut(objective, r.Owned)
	x, logits := make([]float32, m.Network.Inputs()), make([]float32, m.Network.Outputs())
	offered := slices.Clone(logits)
	for i, row := range r.Rows {
		m.Statistics.Features(row, x)
		p.Predict(x, logits)
		task.Outputs(objective, fixedPredictor(logits)).Predict(x, offered)
		if len(owned) > 0 {
			task.LeaveOut(offered, owned[i:i+1])
		}
		for k, transform := range transforms {
			if mismatch := c.mismatch(r.Best[i], logits, offered, transform); mismatch != "" {
				mismatches[k] = append(mismatches[k], fmt.Sprintf("line %d %s", r.Lines[i], mismatch))
			}
		}
	}
	minRows := slices.MinFunc(mismatches, func(a, b []string) int { return len(a) - len(b) })
	if len(minRows) == 0 {
		return nil
	}
	return usererr.WithHint(fmt.Errorf("%s: the model answers %d of %s otherwise than the original: %s",
		r.File, len(minRows), format.Count(len(r.Rows), "row"),
		strings.Join(minRows[:min(len(minRows), 3)], "; ")),
		"check that the answers are in the order of the rows, and leave out no items but the owner's; "+
			"and that the original read each history as choir gives it: the items before the row's "+
			"own, the newest last, and zeros in front")
}

// fixedPredictor is a predictor whose outputs are known.
type fixedPredictor []float32

func (g fixedPredictor) Predict(_, outputs []float32) { copy(outputs, g) }

// A scoreTransform turns an item's logit into the original's kind of score. It is told the logit and the
// score of the best item, because a constant in all logits changes no answer. It also returns how
// much the score moves with the logit.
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
	tolerance float64 // by which the file has rounded a score
}

// mismatch says how a row's logits contradict the original's best items; empty if they do not. In
// offered, the items that no node would offer are -Inf.
func (c itemComparison) mismatch(
	best matrixfile.Ranking, logits, offered []float32, transform scoreTransform,
) string {
	const float32Epsilon = 2e-7 // of a float32 near 1
	topLogit, topScore := float64(logits[best.Items[0]]), float64(best.Scores[0])
	near := relTolerance + absTolerance*math.Abs(topLogit)
	for k, id := range best.Items {
		got, slope := transform(float64(logits[id]), topLogit, topScore)
		want := float64(best.Scores[k])
		if !(math.Abs(got-want) <= 2*c.tolerance+float32Epsilon+near*slope) {
			return fmt.Sprintf("gets %.4g for %.4g (item %s)", got, want, c.name(int(id)))
		}
	}
	last := len(best.Items) - 1
	cutoff := float64(logits[best.Items[last]]) + near
	for id, z := range offered {
		if !(float64(z) > cutoff) || slices.Contains(best.Items, int32(id)) {
			continue
		}
		// Scores that a float32 has made equal, such as sigmoids of 1, come in any order.
		got, _ := transform(float64(z), topLogit, topScore)
		if float32(got) != best.Scores[last] {
			return fmt.Sprintf("gets item %s before item %s", c.name(id), c.name(int(best.Items[last])))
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
