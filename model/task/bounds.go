package task

import (
	"choir.example/internal/job/family"
	"choir.example/model"
)

// A masked evaluation has a length and a width that do not depend on a node's rows. So each task
// has a method Bounds. For a model with so many outputs and up to so many examples, it returns the
// bins of each histogram, and the further sums.

// perExample is the most that an example adds to a further sum.
const perExample = 1 << 26

func (boolean) Bounds(int, int64) (bins int, sums []family.Span) { return model.Bins, nil }

func (category) Bounds(outputs int, examples int64) (bins int, sums []family.Span) {
	counts := 2*outputs + 2*steps
	return 0, []family.Span{{Len: counts, Stride: 1, Most: 2 * examples},
		{At: counts, Len: steps, Stride: 1, Most: examples << 20}}
}

func (number) Bounds(_ int, examples int64) (bins int, sums []family.Span) {
	return 0, []family.Span{
		{Len: numberSums, Stride: 1, Least: -examples * perExample, Most: examples * perExample}}
}

func (item) Bounds(_ int, examples int64) (bins int, sums []family.Span) {
	return 0, []family.Span{{Len: most, Stride: 1, Most: examples}}
}
