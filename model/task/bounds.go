package task

import (
	"choir.example/internal/eval"
	"choir.example/internal/job/family"
)

// Under secure aggregation, the length and bit width of an encoded evaluation must not depend on a
// node's rows. Each prediction task therefore has a Bounds method, which takes only the number of
// model outputs and the maximum number of examples. Bounds returns the number of histogram bins,
// and the layout and value ranges of Evaluation.Sums.

// maxSumPerExample is the largest amount that one example can add to an element of Evaluation.Sums.
const maxSumPerExample = 1 << 26

func (binaryTask) Bounds(int, int64) (bins int, sums []family.Span) { return eval.Bins, nil }

func (multiclassTask) Bounds(outputs int, examples int64) (bins int, sums []family.Span) {
	counts := 2*outputs + 2*confidenceBins
	return 0, []family.Span{{Len: counts, Stride: 1, Max: 2 * examples},
		{At: counts, Len: confidenceBins, Stride: 1, Max: examples << 20}}
}

func (regressionTask) Bounds(_ int, examples int64) (bins int, sums []family.Span) {
	return 0, []family.Span{
		{Len: numberSums, Stride: 1, Min: -examples * maxSumPerExample, Max: examples * maxSumPerExample}}
}

func (nextItemTask) Bounds(_ int, examples int64) (bins int, sums []family.Span) {
	return 0, []family.Span{{Len: defaultTopK, Stride: 1, Max: examples}}
}
