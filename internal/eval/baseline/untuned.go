package baseline

import (
	"choir.example/internal/data/schemas"
	"choir.example/model"
	"choir.example/model/task"
)

// The baseline of a text label is the job's untuned model, which each node evaluates on the same
// rows as the release. After the header, its counts hold the sums of that evaluation, each as two
// digits.

// untunedLen is the number of digits: two for each of the text task's three sums.
const untunedLen = 6

// UntunedCounts returns a node's counts for a text label. e evaluates the untuned model on rows
// that form the given number of groups.
func UntunedCounts(s *schemas.Schema, e *model.Evaluation, groups int) []int64 {
	scalars := make([]int64, Len(s))
	c := countsIn(s, scalars)
	c.header[atRows], c.header[atGroups] = e.Examples, int64(groups)
	for i, sum := range e.Sums {
		c.untuned[2*i], c.untuned[2*i+1] = sum%radix, sum/radix
	}
	return scalars
}

// untunedLoss returns the untuned model's loss in millionths, or task.Unknown if the counts are
// impossible.
func (c counts) untunedLoss() int64 {
	e, t := model.Evaluation{Examples: c.header[atRows]}, task.ByKind(schemas.Text)
	for i := 0; i < untunedLen; i += 2 {
		e.Sums = append(e.Sums, c.untuned[i]+radix*c.untuned[i+1])
	}
	if t.Check(&e, e.Examples) != nil {
		return task.Unknown
	}
	return task.Values(t, &e)[0]
}
