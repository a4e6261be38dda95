package task

import (
	"errors"
	"fmt"
	"math"
	"math/big"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/model"
)

// multiclassTask is the task for a category label. The model has one logit per class.
type multiclassTask struct {
	// labels holds the class names. It is nil if the task was created without a schema, which is
	// enough to compute metrics from an existing Evaluation.
	labels []string
}

func newMulticlassTask(s *schemas.Schema, _ *schemas.Statistics) (Task, error) {
	label := s.LabelColumn()
	if len(label.Categories) < 2 {
		return nil, fmt.Errorf("label %s has only one category; at least two are required", label.Name)
	}
	return multiclassTask{label.Categories}, nil
}

// confidenceBins is the number of equal-width bins for a model's confidence, which is the
// probability of the predicted class.
const confidenceBins = 100

// categorySums is a view of Evaluation.Sums for a category label. The sums are stored in this
// order:
//
//   - per class, the true positives;
//   - per class, the number of times that it was predicted plus the number of times that it was the
//     label;
//   - per confidence bin (lowest first), the number of examples;
//   - per confidence bin, the number of correct predictions;
//   - per confidence bin, the sum of the confidences, in units of 2^-20.
type categorySums struct{ truePositives, f1Denominators, examples, correct, confidence []int64 }

func sumsOfCategory(sums []int64) (s categorySums) {
	classes := (len(sums) - 3*confidenceBins) / 2
	for _, part := range []struct {
		into *[]int64
		n    int
	}{{&s.truePositives, classes}, {&s.f1Denominators, classes}, {&s.examples, confidenceBins},
		{&s.correct, confidenceBins},
		{&s.confidence, confidenceBins}} {
		*part.into, sums = sums[:part.n:part.n], sums[part.n:]
	}
	return s
}

// Measure computes the counts from which accuracy, macro F1 and calibration error are derived.
func (multiclassTask) Measure(outputs, y []float32) model.Evaluation {
	if len(y) == 0 {
		return model.Evaluation{}
	}
	classes := len(outputs) / len(y)
	e := model.Measure(outputs, classes, y)
	e.Sums = make([]int64, 2*classes+3*confidenceBins)
	s, p := sumsOfCategory(e.Sums), make([]float64, classes)
	for i, truth := range y {
		prediction, sure := argmaxProbability(outputs[i*classes:(i+1)*classes], p)
		bin := min(int(sure*confidenceBins), confidenceBins-1)
		s.f1Denominators[prediction]++
		s.f1Denominators[int(truth)]++
		s.examples[bin]++
		s.confidence[bin] += int64(sure * (1 << 20))
		if prediction == int(truth) && sure > 0 {
			s.truePositives[prediction]++
			s.correct[bin]++
		}
	}
	return e
}

// argmaxProbability writes the probability of each class to p, and returns the most probable class
// (the first in a tie) and its probability. If the softmax is NaN, all probabilities are 0.
func argmaxProbability(outputs []float32, p []float64) (class int, sure float64) {
	top, sum := slices.Max(outputs), 0.0
	for c, z := range outputs {
		p[c] = math.Exp(float64(z) - float64(top))
		sum += p[c]
	}
	if math.IsNaN(sum) {
		clear(p)
		return 0, 0
	}
	for c := range p {
		p[c] /= sum
	}
	class = slices.Index(outputs, top)
	return class, p[class]
}

// Check returns an error if the evaluation's counts contradict each other. e.Sums may be empty,
// because nodes that use protocol version 1 do not send that field.
func (multiclassTask) Check(e *model.Evaluation, limit int64) error {
	if err := CheckCounts(e, limit); err != nil {
		return err
	}
	if len(e.Positives) > 0 || len(e.Negatives) > 0 {
		return errors.New("unexpected score histograms for a category label")
	}
	if len(e.Sums) == 0 {
		return nil
	}
	if n := len(e.Sums) - 3*confidenceBins; n < 4 || n%2 != 0 {
		return fmt.Errorf("got %d metric sums; expected two for each class plus %d", len(e.Sums),
			3*confidenceBins)
	}
	if slices.Min(e.Sums) < 0 {
		return errors.New("a metric sum is negative")
	}
	s := sumsOfCategory(e.Sums)
	for i, n := range s.examples {
		most := n << 20
		if hasMark(e, i) {
			most = e.Examples
		}
		if n > e.Examples || s.correct[i] > n || s.confidence[i] > most {
			return fmt.Errorf("confidence bin %d of %d is inconsistent: %d examples, %d correct, "+
				"confidence sum %d", i+1, confidenceBins, n,
				s.correct[i],
				s.confidence[i])
		}
	}
	for c, n := range s.f1Denominators {
		if n > 2*e.Examples || 2*s.truePositives[c] > n {
			return fmt.Errorf("class %d is inconsistent: %d true positives with an F1 denominator of %d",
				c, s.truePositives[c], n)
		}
	}
	// The confidence bins may contain fewer examples than the whole evaluation, because nodes that
	// use protocol version 1 report their examples without these bins.
	if n := all(s.examples); n > e.Examples || all(s.f1Denominators) != 2*n || all(s.truePositives) != all(s.correct) ||
		all(s.correct) > e.Correct {
		return fmt.Errorf("the metric sums (%d examples, %d correct) are inconsistent with the "+
			"evaluation (%d examples, %d correct)",
			n,
			all(s.truePositives), e.Examples, e.Correct)
	}
	return nil
}

// Figures returns the metrics of a category label. The primary metric is accuracy.
func (multiclassTask) Figures() []Figure {
	return []Figure{accuracy,
		{"surest_80", "accuracy of the surest 80 %", false, requireAllCounted(accuracyAtCoverage)},
		{"unsure_80", "unsure threshold to answer 80 %", false, requireAllCounted(thresholdAtCoverage)},
		{"f1", "macro F1", false, requireAllCounted(macroF1)},
		{"calibration_error", "calibration error", true, requireAllCounted(calibration)}, loss}
}

// Score computes the exact metrics, including macro F1 and the accuracy on the most confident 80%
// of examples. With two classes, it also computes AUC.
func (c multiclassTask) Score(outputs, y []float32) ([]Value, error) {
	classes := len(outputs) / max(len(y), 1)
	keys := []string{"accuracy", "f1", "auc", "log_loss", "perplexity", "calibration_error"}
	if classes != 2 {
		keys = slices.Delete(keys, 2, 3)
	}
	values, err := score(outputs, classes, y, keys...)
	if err != nil {
		return nil, err
	}
	e := c.Measure(outputs, y)
	s := sumsOfCategory(e.Sums)
	return append(values, Value{"surest_80", float64(accuracyAtCoverage(&s)) / 1e6, true}), nil
}

// Within reports whether the variant's accuracy is at most ppm millionths below the reference's.
func (multiclassTask) Within(reference, variant *model.Evaluation, ppm int64) bool {
	if reference.Examples == 0 || variant.Examples == 0 {
		return false
	}
	// Compare the accuracies exactly, without division. The reference has a/n correct predictions
	// and the variant has b/m:
	//
	//	a/n - b/m ≤ ppm/10^6  ⇔  10^6·(a·m - b·n) ≤ ppm·n·m
	n, m := big.NewInt(reference.Examples), big.NewInt(variant.Examples)
	left := new(big.Int).Sub(new(big.Int).Mul(big.NewInt(reference.Correct), m),
		new(big.Int).Mul(big.NewInt(variant.Correct), n))
	right := new(big.Int).Mul(n, m)
	return left.Mul(left, big.NewInt(1e6)).Cmp(right.Mul(right, big.NewInt(ppm))) <= 0
}

// requireAllCounted wraps a metric that is computed from Evaluation.Sums. The wrapper returns
// Unknown if Sums omits some examples, as happens if older nodes took part in the evaluation.
func requireAllCounted(of func(s *categorySums) int64) func(e *model.Evaluation) int64 {
	return func(e *model.Evaluation) int64 {
		if len(e.Sums) == 0 {
			return Unknown
		}
		s := sumsOfCategory(e.Sums)
		if all(s.examples) != e.Examples {
			return Unknown
		}
		return of(&s)
	}
}

// coveredPart locates the most confident 80% of the examples in the confidence histogram. `want` is
// the number of these examples, and `bin` is the lowest bin that contains any of them. `above` is
// the number of examples in higher bins.
func (s *categorySums) coveredPart() (want int64, bin int, above int64) {
	want = (4*all(s.examples) + 4) / 5
	for bin = confidenceBins - 1; bin > 0 && above+s.examples[bin] < want; bin-- {
		above += s.examples[bin]
	}
	return want, bin, above
}

// accuracyAtCoverage returns the accuracy on the 80% of examples with the highest confidence. The
// cut-off usually falls inside a bin of the confidence histogram. The examples taken from that bin
// are assumed to have the bin's average accuracy.
func accuracyAtCoverage(s *categorySums) int64 {
	want, bin, above := s.coveredPart()
	right := all(s.correct[bin+1:]) * 1e6
	if n := s.examples[bin]; n > 0 {
		right += (want - above) * ratio(s.correct[bin], n)
	}
	return right / want
}

// thresholdAtCoverage returns the confidence that 80% of the examples reach, rounded down to the
// lower edge of its histogram bin.
func thresholdAtCoverage(s *categorySums) int64 {
	_, bin, _ := s.coveredPart()
	return int64(bin) * 1e6 / confidenceBins
}

// macroF1 returns the mean F1 score of the classes that occur as a label or a prediction.
func macroF1(s *categorySums) int64 {
	var sum, present int64
	for c, n := range s.f1Denominators {
		if n > 0 {
			sum += ratio(2*s.truePositives[c], n)
			present++
		}
	}
	return sum / present
}

// calibration returns the expected calibration error over bins of width 0.05 (see
// model.CalibrationError).
func calibration(s *categorySums) int64 {
	const joined = confidenceBins / 20
	var apart int64
	for i := 0; i < confidenceBins; i += joined {
		d := all(s.confidence[i:i+joined]) - all(s.correct[i:i+joined])<<20
		apart += max(d, -d)
	}
	return ratio(apart, all(s.examples)<<20)
}

// Answer returns the most probable class and the probabilities of all classes. The label is empty
// if the confidence is below t.Unsure.
func (c multiclassTask) Answer(t model.Thresholds, outputs []float32) []Tensor {
	classes := len(c.labels)
	n := len(outputs) / classes
	label := Tensor{Name: "label", Texts: make([]string, n)}
	all := Tensor{Name: "probabilities", Numbers: make([]float64, len(outputs)), Width: classes}
	for i := range n {
		from, to := i*classes, (i+1)*classes
		if best, sure := argmaxProbability(outputs[from:to], all.Numbers[from:to]); sure >= t.Unsure && sure > 0 {
			label.Texts[i] = c.labels[best]
		}
	}
	return []Tensor{label, all}
}
