package tryout

import (
	"fmt"
	"math"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/internal/eval/scorecard"
	"choir.example/model"
)

// abstainOneIn sets the coverage of the suggested threshold: 1 row in 20 may fall below it.
const abstainOneIn = 20

// Unsure is a suggestion for the job's `unsure` threshold. It applies to the best model as nodes
// would serve it, including any personalisation.
type Unsure struct {
	Threshold float64 `json:"threshold"`
	// Validation describes the rows on which the threshold was chosen, and Test checks it.
	Validation Coverage `json:"validation"`
	Test       Coverage `json:"test"`
}

// Coverage counts the rows that still get a class at a threshold.
type Coverage struct {
	Rows int `json:"rows"`
	Kept int `json:"kept"`
}

// suggestUnsure returns nil unless the label is a category and has enough validation rows.
func (m *Model) suggestUnsure(nodes []node) *Unsure {
	if m.data.LabelKind() != schemas.Category {
		return nil
	}
	var validation, test []float64
	for i := range nodes {
		m.validation(&nodes[i], m.recordConfidence(m.predictors[i], &validation))
		m.test(&nodes[i], m.recordConfidence(m.predictors[i], &test))
	}
	threshold, ok := unsureThreshold(validation)
	if !ok {
		return nil
	}
	return &Unsure{threshold, coverageAt(threshold, validation), coverageAt(threshold, test)}
}

// recordConfidence wraps a predictor so that it appends each row's highest probability to a list.
func (s scorer) recordConfidence(predict scorecard.Predictor, list *[]float64) scorecard.Predictor {
	return func(b scorecard.Batch, x, outputs []float32) {
		predict(b, x, outputs)
		probabilities := s.Task.Answer(model.Thresholds{}, outputs)[1]
		for row := range slices.Chunk(probabilities.Numbers, probabilities.Width) {
			*list = append(*list, slices.Max(row))
		}
	}
}

// unsureThreshold returns the highest threshold with three decimals that keeps at least 95 % of the
// confidences. Fewer than 20 rows are too few to estimate it.
func unsureThreshold(confidences []float64) (threshold float64, ok bool) {
	k := len(confidences) / abstainOneIn
	if k == 0 {
		return 0, false
	}
	// Round down, and stay below 1, which a retrained or quantised model may never reach.
	exact := slices.Sorted(slices.Values(confidences))[k]
	threshold = min(math.Floor(exact*1000), 999) / 1000
	return threshold, threshold > 0
}

func coverageAt(threshold float64, confidences []float64) Coverage {
	c := Coverage{Rows: len(confidences)}
	for _, confidence := range confidences {
		if confidence >= threshold {
			c.Kept++
		}
	}
	return c
}

// UnsureNote suggests the `unsure` threshold, or returns "" if there is no suggestion.
func (r *Result) UnsureNote() string {
	u := r.Unsure
	if u == nil {
		return ""
	}
	return fmt.Sprintf("To predict no class for the least confident 5 %% of rows, add "+
		"\"unsure: %v\" to job.yaml. That keeps %d of %d validation rows and %d of %d test rows. "+
		"Rows of unknown classes can still pass; see docs/how-to/encoder.md.",
		u.Threshold, u.Validation.Kept, u.Validation.Rows, u.Test.Kept, u.Test.Rows)
}
