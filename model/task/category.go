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

// multiclassTask is the task of a label with several classes. A model has one logit for each.
type multiclassTask struct {
	labels []string // nil if only sums are judged
}

func newMulticlassTask(s *schemas.Schema, _ *schemas.Statistics) (Task, error) {
	label := s.LabelColumn()
	if len(label.Categories) < 2 {
		return nil, fmt.Errorf("label %s has one category, want at least two", label.Name)
	}
	return multiclassTask{label.Categories}, nil
}

// confidenceBins is the number of bins, of equal width, for how sure a model is: the probability of
// the class that it names.
const confidenceBins = 100

// The sums of a category are, one after the other: for each class the examples that the model named
// so rightly; for each class how often it was named plus how often it was right; and for each bin
// of sureness, lowest first, the examples, those answered rightly, and the sum of the probabilities
// in units of 2^-20.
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

// Measure counts what accuracy, macro F1 and calibration follow from.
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

// argmaxProbability writes the probability of each class to p, and returns the first most probable
// class with its probability. The probability is 0 if the outputs give none.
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

// Check compares the parts of the sums with each other. Nodes of protocol V1 send no sums.
func (multiclassTask) Check(e *model.Evaluation, limit int64) error {
	if err := CheckCounts(e, limit); err != nil {
		return err
	}
	if len(e.Positives) > 0 || len(e.Negatives) > 0 {
		return errors.New("histograms of scores, which a label with several classes does not have")
	}
	if len(e.Sums) == 0 {
		return nil
	}
	if n := len(e.Sums) - 3*confidenceBins; n < 4 || n%2 != 0 {
		return fmt.Errorf("%d further sums, want two for each class and %d", len(e.Sums),
			3*confidenceBins)
	}
	if slices.Min(e.Sums) < 0 {
		return errors.New("further sums below 0")
	}
	s := sumsOfCategory(e.Sums)
	for i, n := range s.examples {
		if n > e.Examples || s.correct[i] > n || s.confidence[i] > n<<20 {
			return fmt.Errorf("bin %d of %d: %d answers, %d right, sureness %d", i+1, confidenceBins, n,
				s.correct[i],
				s.confidence[i])
		}
	}
	for c, n := range s.f1Denominators {
		if n > 2*e.Examples || 2*s.truePositives[c] > n {
			return fmt.Errorf("class %d: right %d times, named %d times", c, s.truePositives[c], n)
		}
	}
	// nodes of protocol V1 may have added examples without sums
	if n := all(s.examples); n > e.Examples || all(s.f1Denominators) != 2*n || all(s.truePositives) != all(s.correct) ||
		all(s.correct) > e.Correct {
		return fmt.Errorf("further sums of %d examples, %d of them right, in an evaluation of %d and %d",
			n,
			all(s.truePositives), e.Examples, e.Correct)
	}
	return nil
}

// Figures begins with the accuracy.
func (multiclassTask) Figures() []Figure {
	return []Figure{accuracy,
		{"surest_80", "accuracy of the surest 80 %", false, requireAllCounted(accuracyAtCoverage)},
		{"unsure_80", "unsure threshold to answer 80 %", false, requireAllCounted(thresholdAtCoverage)},
		{"f1", "macro F1", false, requireAllCounted(macroF1)},
		{"calibration_error", "calibration error", true, requireAllCounted(calibration)}, loss}
}

// Score has the macro F1, and how right the surest 80 % are. Two classes also have an AUC.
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

// Within compares the accuracies.
func (multiclassTask) Within(reference, variant *model.Evaluation, ppm int64) bool {
	if reference.Examples == 0 || variant.Examples == 0 {
		return false
	}
	// a/n - b/m ≤ ppm/10^6  ⇔  10^6·(a·m - b·n) ≤ ppm·n·m
	n, m := big.NewInt(reference.Examples), big.NewInt(variant.Examples)
	left := new(big.Int).Sub(new(big.Int).Mul(big.NewInt(reference.Correct), m),
		new(big.Int).Mul(big.NewInt(variant.Correct), n))
	right := new(big.Int).Mul(n, m)
	return left.Mul(left, big.NewInt(1e6)).Cmp(right.Mul(right, big.NewInt(ppm))) <= 0
}

// requireAllCounted makes a figure unknown if the sums do not cover all examples.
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

// coveredPart returns how many examples are the surest 80 %, and the bin in which the last of them
// lies with the number of examples in the bins above.
func (s *categorySums) coveredPart() (want int64, bin int, above int64) {
	want = (4*all(s.examples) + 4) / 5
	for bin = confidenceBins - 1; bin > 0 && above+s.examples[bin] < want; bin-- {
		above += s.examples[bin]
	}
	return want, bin, above
}

// accuracyAtCoverage is the accuracy of the surest 80 %. Of the bin in which they end, it counts
// the same share of right answers as of examples.
func accuracyAtCoverage(s *categorySums) int64 {
	want, bin, above := s.coveredPart()
	right := all(s.correct[bin+1:]) * 1e6
	if n := s.examples[bin]; n > 0 {
		right += (want - above) * ratio(s.correct[bin], n)
	}
	return right / want
}

// thresholdAtCoverage is the lower end of the bin in which the surest 80 % end.
func thresholdAtCoverage(s *categorySums) int64 {
	_, bin, _ := s.coveredPart()
	return int64(bin) * 1e6 / confidenceBins
}

// macroF1 is the mean F1 of the classes that are a label or an answer.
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

// calibration is the expected calibration error over bins of 5 % (see model.CalibrationError).
func calibration(s *categorySums) int64 {
	const joined = confidenceBins / 20
	var apart int64
	for i := 0; i < confidenceBins; i += joined {
		d := all(s.confidence[i:i+joined]) - all(s.correct[i:i+joined])<<20
		apart += max(d, -d)
	}
	return ratio(apart, all(s.examples)<<20)
}

// Answer returns the most probable class and the probabilities of all. Below the threshold the
// label is empty.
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
