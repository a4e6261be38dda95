// Package difference lets a masked network choose and release its models without complete fixed
// sets.
//
// A node's evaluation contains row counts and label totals. These repeat between rounds, so only a
// fixed set may sum them. For decisions, each node instead reports how much the models' mean errors
// differ from each other and from its baselines. Such reports are summed over any group, like
// updates:
//
//	numbers := layout.Encode(report, weight, secret) // on each node
//	estimates := layout.Estimate(sum, round)         // on the leader
//
// The estimates take the place of evaluations in early stopping, the release rule and the gates.
// Their differences are exact to three digits, but their levels and row counts are rough, and are
// never shown. proto/wire.md describes the format.
package difference

import (
	"math"

	"choir.example/internal/data/schemas"
	"choir.example/internal/eval"
	"choir.example/internal/eval/gate"
	"choir.example/internal/eval/scorecard"
	"choir.example/model"
	"choir.example/model/task"
)

// Supports reports whether models of a schema can be compared by their differences. The others have
// no baseline that ignores the inputs. s may be nil.
func Supports(s *schemas.Schema) bool {
	if s == nil || s.Problem().IsForecast() {
		return false
	}
	kind := s.LabelColumn().Kind
	return kind == schemas.Boolean || kind == schemas.Category || kind == schemas.Numeric
}

// Report holds what one node has measured in a round. Only Layout.Encode decides what leaves the
// node.
type Report struct {
	// Constant holds the errors of a constant prediction; see Labels.Errors.
	Constant Errors
	// Models holds a result for each model of the round. It is empty without validation rows.
	Models []Model
	// Reviews holds a result for each model that the round compares row by row.
	Reviews []Review
	// Step is the smallest possible change of the metric; see MetricStep.
	Step float64
	// Stats holds the first model's column statistics, which set the unit of a numeric label.
	Stats *schemas.Statistics
}

// Model is one model's result on a node's validation rows.
type Model struct {
	Errors
	// Skipped is true if the node could not evaluate the model on all these rows.
	Skipped bool
	// Distance is zero unless the model is a variant.
	Distance gate.Distance
}

// Review compares one model with the node's baseline and with the served model.
type Review struct {
	Card scorecard.Card
	// Gain is empty unless the model is new, and there is a served one.
	Gain eval.Sample
	// Worse is the node's vote: the model is clearly worse than the served one.
	Worse bool
}

// Errors holds two means over rows. Lower values are better.
type Errors struct {
	// Metric is one minus the AUC or the accuracy. For a numeric label, it is the mean squared
	// error as a fraction of the label's variance.
	Metric float64
	Loss   float64
}

func (e Errors) plus(o Errors, factor float64) Errors {
	return Errors{e.Metric + factor*o.Metric, e.Loss + factor*o.Loss}
}

// chanceAUC is the AUC of a constant prediction.
const chanceAUC = .5

// squaredErrors is the part of the task for a numeric label that this package needs.
type squaredErrors interface {
	MeanSquaredErrors(e *model.Evaluation) (own, constant float64)
}

// ErrorsOf returns the errors in an evaluation of at least one row.
func ErrorsOf(stats *schemas.Statistics, e *model.Evaluation) Errors {
	rows := float64(e.Examples)
	errors := Errors{Loss: float64(e.Loss) / eval.LossUnit / rows}
	switch kind := kindOf(stats); kind {
	case schemas.Numeric:
		squared, _ := task.ByKind(kind).(squaredErrors).MeanSquaredErrors(e)
		errors.Metric = squared / labelVariance(stats)
	case schemas.Category:
		errors.Metric = 1 - float64(e.Correct)/rows
	default:
		// Rows of one class have no AUC. They count as a tie, or the sum of the weights would name
		// the node.
		errors.Metric = chanceAUC
		if auc := task.Values(task.ByKind(kind), e)[0]; auc != task.Unknown {
			errors.Metric = 1 - float64(auc)/million
		}
	}
	return errors
}

// MetricStep returns the amount of which an evaluation's accuracy or AUC is a multiple. It reveals
// the number of rows, so Layout.Encode hides it.
func MetricStep(stats *schemas.Statistics, e *model.Evaluation) float64 {
	switch kindOf(stats) {
	case schemas.Numeric:
		return 0
	case schemas.Category:
		return 1 / float64(e.Examples)
	}
	rare := e.EffectiveSampleSize()
	if rare == 0 {
		return 0
	}
	return 1 / float64(rare*(e.Examples-rare))
}

const million = 1e6

func kindOf(stats *schemas.Statistics) schemas.Kind { return stats.Schema().LabelColumn().Kind }

// labelVariance returns the unit of a numeric label's squared errors.
func labelVariance(stats *schemas.Statistics) float64 {
	_, deviation := eval.LabelScale(stats)
	if deviation == 0 {
		return 1
	}
	return math.Pow(deviation, 2)
}
