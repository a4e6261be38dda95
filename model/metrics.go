package model

import (
	"fmt"
	"math"

	"choir.example/internal/eval"
)

// Evaluation holds a model's results on a set of examples, as integers that can be summed exactly
// across nodes. It includes two histograms of logits (see [Bin]), one for positive and one for
// negative examples. The histograms are nil if there are no examples or the model is multi-class. A
// NaN logit counts as infinitely wrong, so that invalid outputs never improve a model's metrics.
// See [choir.example/internal/eval.Evaluation].
type Evaluation = eval.Evaluation

// scorer computes the logits of each row. Predictor implements it.
type scorer interface {
	Predict(x, logits []float32)
}

// Evaluate runs the predictor over len(y) rows of features x with labels y, 0 or 1.
func Evaluate(p scorer, x, y []float32) Evaluation { return EvaluateClasses(p, 1, x, y) }

// EvaluateClasses is like Evaluate, for a multi-class model with one logit per class. y holds the
// class of each row. The result has no histograms.
func EvaluateClasses(p scorer, classes int, x, y []float32) Evaluation {
	logits := make([]float32, len(y)*classes)
	p.Predict(x, logits)
	return Measure(logits, classes, y)
}

// Measure evaluates precomputed logits against the labels y. classes is the number of logits per
// example.
func Measure(logits []float32, classes int, y []float32) (e Evaluation) {
	return eval.Measure(logits, classes, y)
}

// LossOfAUCWithin reports whether the AUC of e is at least the AUC of ref minus a tolerance. ppm is
// the tolerance in millionths. The comparison uses exact integer arithmetic. It returns false if
// either evaluation has no positive or no negative examples.
func LossOfAUCWithin(ref, e Evaluation, ppm int64) bool {
	return eval.LossOfAUCWithin(ref, e, ppm)
}

// ExactAUC returns the area under the ROC curve, computed from the scores rather than from
// histograms. Tied pairs count half. A NaN score counts as infinitely wrong, as in an Evaluation.
// The result is 0.5 if a class is absent.
func ExactAUC(scores, y []float32) float64 {
	if auc := eval.AUC(scores, y); !math.IsNaN(auc) {
		return auc
	}
	return 0.5
}

// Probability converts a logit to the probability of the positive class.
func Probability(logit float32) float64 { return eval.Probability(logit) }

// CrossEntropy returns the loss of an example's outputs in nats: the logistic loss for a single
// logit, or the softmax loss for several. It returns NaN if an output is NaN, or if the largest of
// several outputs is infinite.
func CrossEntropy(outputs []float32, target float32) float64 {
	return eval.CrossEntropy(outputs, target)
}

// Accuracy returns the fraction of examples, 0 to 1, that are classified correctly; see Correct.
func Accuracy(outputs []float32, classes int, targets []float32) (float64, error) {
	if err := checkOutputs(outputs, classes, targets); err != nil {
		return 0, fmt.Errorf("accuracy: %w", err)
	}
	return eval.Accuracy(outputs, classes, targets), nil
}

// F1 returns the harmonic mean of precision and recall, 0 to 1. For a single logit, it is the F1
// score of class 1, and is 0 if class 1 never occurs. For several logits, it is the unweighted mean
// over the classes that occur as a prediction or a target. A class with no correct prediction
// scores 0.
func F1(outputs []float32, classes int, targets []float32) (float64, error) {
	if err := checkOutputs(outputs, classes, targets); err != nil {
		return 0, fmt.Errorf("F1: %w", err)
	}
	return eval.F1(outputs, classes, targets), nil
}

// AUC returns the area under the ROC curve, 0 to 1. This is the fraction of positive-negative pairs
// in which the positive example has the higher score. Tied pairs count half. AUC returns
// ErrOneClass if either class is absent.
func AUC(scores, targets []float32) (float64, error) {
	if err := checkBinary(scores, targets); err != nil {
		return 0, fmt.Errorf("AUC: %w", err)
	}
	return eval.AUC(scores, targets), nil
}

// AveragePrecision returns the area under the precision-recall curve without interpolation, 0 to 1.
// This is the sum, over all thresholds from highest to lowest, of the precision times the increase
// in recall. Equal scores share a threshold. It returns ErrOneClass if either class is absent.
func AveragePrecision(scores, targets []float32) (float64, error) {
	if err := checkBinary(scores, targets); err != nil {
		return 0, fmt.Errorf("average precision: %w", err)
	}
	return eval.AveragePrecision(scores, targets), nil
}

// LogLoss returns the mean cross entropy in nats, which is at least 0. It uses the logistic loss
// for a single logit and the softmax loss for several.
func LogLoss(outputs []float32, classes int, targets []float32) (float64, error) {
	if err := checkOutputs(outputs, classes, targets); err != nil {
		return 0, fmt.Errorf("log loss: %w", err)
	}
	return eval.LogLoss(outputs, classes, targets), nil
}

// Perplexity returns e to the power of LogLoss, which is at least 1. This is the number of equally
// likely classes that would give the same loss. It is infinite for a loss above 709 nats.
func Perplexity(outputs []float32, classes int, targets []float32) (float64, error) {
	loss, err := LogLoss(outputs, classes, targets)
	if err != nil {
		return 0, fmt.Errorf("perplexity: %w", err)
	}
	return math.Exp(loss), nil
}

// CalibrationError returns the expected calibration error, 0 to 1 (Guo et al. 2017, §2, equation
// 3). This is the mean absolute difference between confidence and accuracy over equal-width bins in
// (0, 1], weighted by the number of examples in each bin. A probability of 0 belongs to the first
// bin.
//
// For a single logit, it compares the probability of class 1 with that class's frequency. For
// several logits, it compares the probability of the predicted class with the accuracy.
func CalibrationError(
	outputs []float32, classes int, targets []float32, bins int,
) (float64, error) {
	if bins < 1 || bins > 1<<20 {
		return 0, fmt.Errorf("calibration error: got %d bins; expected 1 to 2^20", bins)
	}
	if err := checkOutputs(outputs, classes, targets); err != nil {
		return 0, fmt.Errorf("calibration error: %w", err)
	}
	return eval.CalibrationError(outputs, classes, targets, bins), nil
}

// RMSE returns the root mean squared error, in the unit of the targets. The targets may be any
// finite numbers.
func RMSE(predictions, targets []float32) (float64, error) {
	if err := checkRegression(predictions, targets); err != nil {
		return 0, fmt.Errorf("RMSE: %w", err)
	}
	return eval.RMSE(predictions, targets), nil
}

// MAE returns the mean absolute error, in the unit of the targets. The targets may be any finite
// numbers.
func MAE(predictions, targets []float32) (float64, error) {
	if err := checkRegression(predictions, targets); err != nil {
		return 0, fmt.Errorf("MAE: %w", err)
	}
	return eval.MAE(predictions, targets), nil
}

// Rank returns the target's rank among all items by descending score; 1 is best. It ranks against
// every item, because ranking against a sample would give overly optimistic results (Krichene and
// Rendle 2020). Items in seen, such as those that a user already has, are excluded; seen may
// contain duplicates. Items that tie with the target rank before it, so that a model which gives
// every item the same score does not rank well.
//
// Rank returns an error if there are no items (ErrEmpty), if a score is not finite (ErrNaN), if the
// target or a seen item is not a valid index into scores, or if the target is in seen.
func Rank(scores []float32, target int, seen []int32) (int, error) {
	if err := checkRank(scores, target, seen); err != nil {
		return 0, fmt.Errorf("rank: %w", err)
	}
	return eval.Rank(scores, target, seen), nil
}

// HitRate returns HR@k, 0 to 1: the fraction of ranks that are at most k. With one target per
// example, this equals recall at k.
func HitRate(ranks []int, k int) (float64, error) {
	if err := checkRanks(ranks, k); err != nil {
		return 0, fmt.Errorf("hit rate: %w", err)
	}
	return eval.HitRate(ranks, k), nil
}

// NDCG returns NDCG@k, 0 to 1, for one target per example. It is the mean of 1/log2(1+rank), where
// ranks beyond k contribute 0. The ideal ranking scores 1, so no further normalisation is needed.
func NDCG(ranks []int, k int) (float64, error) {
	if err := checkRanks(ranks, k); err != nil {
		return 0, fmt.Errorf("NDCG: %w", err)
	}
	return eval.NDCG(ranks, k), nil
}
