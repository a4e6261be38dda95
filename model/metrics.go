package model

import (
	"fmt"
	"math"

	"choir.example/internal/eval"
)

// Evaluation is how well a model does on some examples, in integers that add up exactly over nodes.
// The histograms count the logits of positive and negative examples by Bin. They are nil without
// examples, and for models with several classes. A logit that is NaN counts as infinitely wrong, so
// that a model with nonsense answers never looks better for it.
type Evaluation = eval.Evaluation

// Chance is how well a classifier does that only knows how frequent each class is.
type Chance = eval.Chance

// Bins is the number of bins of a score histogram.
const Bins = eval.Bins

// scorer writes the logits of each row, as a Predictor does.
type scorer interface {
	Predict(x, logits []float32)
}

// Evaluate runs the predictor over len(y) rows of features x with labels y, 0 or 1.
func Evaluate(p scorer, x, y []float32) Evaluation { return EvaluateClasses(p, 1, x, y) }

// EvaluateClasses is Evaluate for a model with one logit for each of several classes: y holds the
// class of each row, and the result has no histograms.
func EvaluateClasses(p scorer, classes int, x, y []float32) Evaluation {
	logits := make([]float32, len(y)*classes)
	p.Predict(x, logits)
	return Measure(logits, classes, y)
}

// Measure is EvaluateClasses for predictions that were made already.
func Measure(logits []float32, classes int, y []float32) (e Evaluation) {
	return eval.Measure(logits, classes, y)
}

// Reported returns the sums of examples that another program measured, with their mean loss.
func Reported(examples, correct int, loss float64) Evaluation {
	return eval.Reported(examples, correct, loss)
}

// LossOfAUCWithin reports whether e's AUC is at most ppm millionths below that of ref, computed
// with exact integers. It is false if an evaluation lacks a class.
func LossOfAUCWithin(ref, e Evaluation, ppm int64) bool {
	return eval.LossOfAUCWithin(ref, e, ppm)
}

// ExactAUC is the area under the ROC curve of the scores themselves. Tied pairs count half. A score
// that is NaN counts as infinitely wrong, as in an Evaluation. The result is 0.5 if a class is
// absent.
func ExactAUC(scores, y []float32) float64 {
	if auc := eval.AUC(scores, y); !math.IsNaN(auc) {
		return auc
	}
	return 0.5
}

// Probability is the probability of the positive class for a logit.
func Probability(logit float32) float64 { return eval.Probability(logit) }

// Correct reports whether an example's outputs name the class of its target. Of several logits the
// first largest one names the class. A single logit names class 1 if it is above 0, and otherwise
// class 0; if it is NaN it is never correct.
func Correct(outputs []float32, target float32) bool { return eval.Correct(outputs, target) }

// CrossEntropy is the loss of an example's outputs in nat: logistic for a single logit, softmax for
// several. It is NaN if an output is NaN, or the largest of several is infinite.
func CrossEntropy(outputs []float32, target float32) float64 {
	return eval.CrossEntropy(outputs, target)
}

// Scores turns a network's outputs for a label with two classes into scores for AUC, higher for the
// second class. With one output for each example this is the output itself, with two the second
// minus the first. With more classes the result is nil.
func Scores(outputs []float32, classes int) []float32 { return eval.Scores(outputs, classes) }

// ChanceOf returns the chance level for labels y; classes is 1 for a yes-or-no label.
func ChanceOf(y []float32, classes int) (c Chance) { return eval.ChanceOf(y, classes) }

// Accuracy is the share of examples, 0 to 1, whose outputs name the right class, see Correct.
func Accuracy(outputs []float32, classes int, targets []float32) (float64, error) {
	if err := checkOutputs(outputs, classes, targets); err != nil {
		return 0, fmt.Errorf("accuracy: %w", err)
	}
	return eval.Accuracy(outputs, classes, targets), nil
}

// F1 is the harmonic mean of precision and recall, 0 to 1. For a single logit it is that of class
// 1; for several, the unweighted mean over the classes that occur as a prediction or a target. A
// class without a correct prediction has 0. For a single logit it is 0 also if class 1 never
// occurs.
func F1(outputs []float32, classes int, targets []float32) (float64, error) {
	if err := checkOutputs(outputs, classes, targets); err != nil {
		return 0, fmt.Errorf("F1: %w", err)
	}
	return eval.F1(outputs, classes, targets), nil
}

// AUC is the area under the ROC curve, 0 to 1: the share of pairs of a positive and a negative
// example in which the positive one has the higher score. Tied pairs count half. Without such a
// pair it returns ErrOneClass.
func AUC(scores, targets []float32) (float64, error) {
	if err := checkBinary(scores, targets); err != nil {
		return 0, fmt.Errorf("AUC: %w", err)
	}
	return eval.AUC(scores, targets), nil
}

// AveragePrecision is the area under the steps of the precision-recall curve, 0 to 1, without
// interpolation: the sum over all thresholds, highest first, of precision times the gain in recall.
// Equal scores share a threshold. If a class is absent it returns ErrOneClass.
func AveragePrecision(scores, targets []float32) (float64, error) {
	if err := checkBinary(scores, targets); err != nil {
		return 0, fmt.Errorf("average precision: %w", err)
	}
	return eval.AveragePrecision(scores, targets), nil
}

// LogLoss is the mean cross entropy in nats, at least 0: logistic for a single logit, softmax for
// several.
func LogLoss(outputs []float32, classes int, targets []float32) (float64, error) {
	if err := checkOutputs(outputs, classes, targets); err != nil {
		return 0, fmt.Errorf("log loss: %w", err)
	}
	return eval.LogLoss(outputs, classes, targets), nil
}

// Perplexity is e to the power of LogLoss, at least 1: the number of equally likely classes that
// would give the same loss. It is infinite for a loss above 709 nats.
func Perplexity(outputs []float32, classes int, targets []float32) (float64, error) {
	loss, err := LogLoss(outputs, classes, targets)
	if err != nil {
		return 0, fmt.Errorf("perplexity: %w", err)
	}
	return math.Exp(loss), nil
}

// CalibrationError is the expected calibration error, 0 to 1 (Guo et al. 2017, §2, equation 3): the
// mean distance between how sure the model is and how often it is right, over equal bins in (0, 1],
// weighted by their examples. A probability of 0 belongs to the first bin. For a single logit it
// compares the probability of class 1 with its frequency; for several, the probability of the
// predicted class with the accuracy.
func CalibrationError(
	outputs []float32, classes int, targets []float32, bins int,
) (float64, error) {
	if bins < 1 || bins > 1<<20 {
		return 0, fmt.Errorf("calibration error: %d bins, want 1 to 2^20", bins)
	}
	if err := checkOutputs(outputs, classes, targets); err != nil {
		return 0, fmt.Errorf("calibration error: %w", err)
	}
	return eval.CalibrationError(outputs, classes, targets, bins), nil
}

// RMSE is the root of the mean squared error, at least 0, in the unit of the targets, which may be
// any finite numbers.
func RMSE(predictions, targets []float32) (float64, error) {
	if err := checkRegression(predictions, targets); err != nil {
		return 0, fmt.Errorf("RMSE: %w", err)
	}
	return eval.RMSE(predictions, targets), nil
}

// MAE is the mean absolute error, at least 0, in the unit of the targets, which may be any finite
// numbers.
func MAE(predictions, targets []float32) (float64, error) {
	if err := checkRegression(predictions, targets); err != nil {
		return 0, fmt.Errorf("MAE: %w", err)
	}
	return eval.MAE(predictions, targets), nil
}

// Rank is the rank of the target among all items by descending score, 1 for the best. It ranks
// against every item, as a sample of them would give results that are too good (Krichene and Rendle
// 2020). Items in seen, such as those a user already has, are left out; they may repeat. An item
// with the same score as the target is ranked before it, so that a model with equal scores for
// everything gets no high ranks. Rank returns an error if there are no items (ErrEmpty), if a score
// is not finite (ErrNaN), if the target or a seen item is not an index of scores, or if the target
// was seen.
func Rank(scores []float32, target int, seen []int32) (int, error) {
	if err := checkRank(scores, target, seen); err != nil {
		return 0, fmt.Errorf("rank: %w", err)
	}
	return eval.Rank(scores, target, seen), nil
}

// HitRate is HR@k, 0 to 1: the share of ranks that are at most k. With one target for each example
// this is also recall at k.
func HitRate(ranks []int, k int) (float64, error) {
	if err := checkRanks(ranks, k); err != nil {
		return 0, fmt.Errorf("hit rate: %w", err)
	}
	return eval.HitRate(ranks, k), nil
}

// NDCG is NDCG@k, 0 to 1, for one target for each example: the mean of 1/log2(1+rank), with 0 for
// ranks beyond k. The best possible order has the value 1, so no further division is needed.
func NDCG(ranks []int, k int) (float64, error) {
	if err := checkRanks(ranks, k); err != nil {
		return 0, fmt.Errorf("NDCG: %w", err)
	}
	return eval.NDCG(ranks, k), nil
}

// Bin is the bin of a logit in a score histogram. z must not be NaN.
func Bin(z float64) int { return eval.Bin(z) }
