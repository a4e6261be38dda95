package baseline

import (
	"fmt"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/internal/eval/review"
	"choir.example/internal/eval/scorecard"
	"choir.example/model/task"
)

// These constants index the header of a node's counts.
const (
	atRows = iota
	atGroups
	headerLen
)

// topRanks is the number of ranks that a recommender's metrics cover.
const topRanks = 10

// counts is a view of the integers that a node sends, in the order of its fields. A part that the
// schema does not need is empty. proto/wire.md describes the format.
type counts struct {
	header      []int64
	labels      []int64 // rows of each class or item
	classGroups []int64 // groups that have a row of each class
	ranks       []int64 // rows whose item has each top rank in the node's own popularity
	untuned     []int64 // the untuned model's evaluation; see UntunedCounts
}

// lengths returns the length of each part of the counts.
func lengths(s *schemas.Schema) (header, labels, classGroups, ranks, untuned int) {
	kind, grouped := s.LabelColumn().Kind, schemas.GroupIndex(s) >= 0
	if kind == schemas.Category || kind == schemas.ID {
		labels = s.Classes()
	}
	if grouped && (kind == schemas.Category || kind == schemas.Boolean) {
		classGroups = max(s.Classes(), 2)
	}
	if kind == schemas.ID {
		ranks = topRanks
	}
	if kind == schemas.Text {
		untuned = untunedLen
	}
	if grouped || labels+untuned > 0 {
		header = headerLen
	}
	return header, labels, classGroups, ranks, untuned
}

// Len returns the number of counts that a node sends. It is 0 if an evaluation already has all that
// the baseline needs, or if s is nil.
func Len(s *schemas.Schema) int {
	if s == nil {
		return 0
	}
	header, labels, classGroups, ranks, untuned := lengths(s)
	return header + labels + classGroups + ranks + untuned
}

func countsIn(s *schemas.Schema, scalars []int64) counts {
	take := func(n int) (part []int64) {
		part, scalars = scalars[:n], scalars[n:]
		return part
	}
	header, labels, classGroups, ranks, untuned := lengths(s)
	return counts{take(header), take(labels), take(classGroups), take(ranks), take(untuned)}
}

// Check returns an error if scalars cannot be the sum of the cards and counts of so many nodes.
func Check(scalars []int64, nodes int64) error {
	outside := func(n int64) bool { return n < 0 || n > nodes*review.MaxDigit }
	if i := slices.IndexFunc(scalars, outside); i >= 0 {
		return fmt.Errorf("count %d for the baseline is out of range", i)
	}
	return nil
}

// Counter collects what the baseline needs from a set of validation rows, and an evaluation lacks.
type Counter struct {
	counts
	scalars []int64
	task    task.Task
	stats   *schemas.Statistics
	// popularity holds a recommender's score for each item: its number of training rows.
	popularity scores
	groups     *schemas.GroupCounter
	seen       map[groupClass]bool
}

// groupClass identifies the rows of one class in a group.
type groupClass struct{ group, class int }

// NewCounter returns a Counter for a model's task and statistics. Len must be positive for the
// model's schema.
func NewCounter(t task.Task, stats *schemas.Statistics) *Counter {
	s := stats.Schema()
	c := &Counter{scalars: make([]int64, Len(s)), task: t, stats: stats,
		groups: schemas.NewGroupCounter(s), seen: map[groupClass]bool{}}
	c.counts = countsIn(s, c.scalars)
	if len(c.ranks) > 0 {
		c.popularity = make(scores, s.Classes())
	}
	return c
}

// Recommends reports whether the Counter uses training rows.
func (c *Counter) Recommends() bool { return c.popularity != nil }

// SetPopularity gives a recommender's Counter the node's training labels. Call it before Add.
func (c *Counter) SetPopularity(k *scorecard.Known) {
	for id := range c.popularity {
		c.popularity[id] = float32(k.Counts()[id])
	}
}

// Add adds validation rows. `has` is empty, or lists the items of each row's customer.
func (c *Counter) Add(rows []schemas.Row, has [][]int32) {
	evaluated := int64(len(rows))
	if c.Recommends() {
		e := task.EvaluateByBatch(c.task, c.popularity.untied(), len(c.popularity), c.stats, rows,
			has...)
		for rank, n := range e.Sums {
			c.ranks[rank] += n
		}
		evaluated = e.Examples
	}
	c.header[atRows] += evaluated
	label, ruledOut := c.stats.Schema().LabelPlace(), task.RuledOut(c.task, has)
	for i, row := range rows {
		class := int(row[label])
		if len(ruledOut) > 0 && slices.Contains(ruledOut[i], int32(class)) {
			continue // evaluations skip such a row
		}
		if len(c.labels) > 0 {
			c.labels[class]++
		}
		if key := (groupClass{c.groups.Add(row), class}); len(c.classGroups) > 0 && !c.seen[key] {
			c.seen[key] = true
			c.classGroups[class]++
		}
	}
	c.header[atGroups] = int64(c.groups.Count())
}

// AddMisses adds n rows whose class or item the schema does not list. Call it after Add. Like an
// evaluation, it ignores them if there are no other rows.
func (c *Counter) AddMisses(n int64) {
	if c.header[atRows] == 0 || len(c.labels) == 0 {
		return
	}
	c.header[atGroups] += n * c.header[atGroups] / c.header[atRows]
	c.header[atRows] += n
}

// Scalars returns the counts as integers that can be summed over nodes.
func (c *Counter) Scalars() []int64 { return c.scalars }

// scores is a predictor that gives every row the same outputs.
type scores []float32

func (s scores) Predict(_, outputs []float32) {
	for ; len(outputs) > 0; outputs = outputs[len(s):] {
		copy(outputs, s)
	}
}

// untied breaks ties in favour of lower ids. The metrics would otherwise give all tied items the
// worst of their ranks.
func (s scores) untied() scores {
	out := make(scores, len(s))
	for id, n := range s {
		out[id] = n - float32(id)/float32(2*len(s))
	}
	return out
}
