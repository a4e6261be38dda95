package task

import (
	"choir.example/internal/job/family"
	"choir.example/model"
)

// A masked evaluation has a length and a width that do not depend on a node's rows. So each task
// has a method Bounds. For a model with so many outputs and up to so many examples, it returns the
// bins of each histogram, and the further sums.

// maxSumPerExample is the most that an example adds to a further sum.
const maxSumPerExample = 1 << 26

func (binaryTask) Bounds(int, int64) (bins int, sums []family.Span) { return model.Bins, nil }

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
