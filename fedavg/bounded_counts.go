package fedavg

import (
	"fmt"

	"choir.example/internal/encoding/sparse"
	"choir.example/internal/job/family"
)

// boundedTally limits what one device adds to a sum of counts. See Settings.BoundedCounts.
type boundedTally struct {
	tallyLearner
	bound *family.DeviceBound
}

func (t boundedTally) shape() Shape {
	s := t.tallyLearner.shape()
	s.bound = t.bound
	return s
}

func (t boundedTally) clientUpdate(c *Client, w *Work) (*Update, error) {
	newest, err := lastExamples(*w, t.bound.Examples, c.a.Network.Inputs())
	if err != nil {
		return nil, fmt.Errorf("compute counts: %w", err)
	}
	u, err := t.tallyLearner.clientUpdate(c, &newest)
	if err == nil && t.bound.Clip != nil {
		t.bound.Clip(u.Support.Indexes, u.Vectors[0])
	}
	return u, err
}

// lastExamples returns the work with only its last n examples, or with all if n is 0.
func lastExamples(w Work, n, width int) (_ Work, err error) {
	keep := func(x, y []float32) {
		w.X, w.Y = x[len(x)-min(n, len(y))*width:], y[max(len(y)-n, 0):]
		w.Source, w.Cache = nil, nil
	}
	switch {
	case n == 0:
	case w.Source == nil && len(w.Y) > n:
		keep(w.X, w.Y)
	case w.Source != nil && w.Source.Len() > n:
		w.X, w.Y = nil, nil
		err = family.EachChunk(w.Source, width, family.ChunkRows(width), func(x, y []float32) error {
			keep(append(w.X, x...), append(w.Y, y...))
			return nil
		})
	}
	return w, err
}

// boundCheck collects the non-zero values of a vector, and checks them against a bound. It stores
// at most one more than the bound allows. Without a bound, it accepts everything.
type boundCheck struct {
	bound           *family.DeviceBound
	indexes, values []int32
}

func (c *boundCheck) add(at int, x int32) {
	if c.bound != nil && x != 0 && len(c.values) <= c.bound.Values {
		c.indexes, c.values = append(c.indexes, int32(at)), append(c.values, x)
	}
}

// addAll adds consecutive values from the index `at`, or values that have the given support.
func (c *boundCheck) addAll(values []int32, at int, support *sparse.Support) {
	for i := 0; c.bound != nil && i < len(values); i++ {
		if support != nil {
			c.add(int(support.Indexes[i]), values[i])
		} else {
			c.add(at+i, values[i])
		}
	}
}

func (c *boundCheck) err() error {
	switch {
	case c.bound == nil:
		return nil
	case len(c.values) > c.bound.Values:
		return fmt.Errorf("the counts exceed the bound for one device of %d values", c.bound.Values)
	}
	return c.bound.Check(c.indexes, c.values)
}
