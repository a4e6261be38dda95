package importer

import (
	"cmp"
	"slices"
)

// takeAlongAxis returns the elements of v at the given indices along an axis.
func (b *builder) takeAlongAxis(v value, axis int, indices []int) (value, error) {
	if axis == v.batchAxis {
		return value{}, errAcrossBatch
	}
	w, err := b.walkThrough(v)
	if err != nil {
		return value{}, err
	}
	steps := make([]int, len(indices))
	for i, index := range indices {
		steps[i] = w[axis][index]
	}
	w[axis] = steps
	return b.take(v, w)
}

func gather(c *call) (value, error) {
	v, at := c.args[0], c.args[1]
	axis, err := axisOf(c.Int("axis", 0), len(v.shape))
	if err != nil {
		return value{}, err
	}
	if at.layer != nil && axis == 0 {
		return c.embed(at)
	}
	if at.layer != nil || at.float || at.batchAxis != noAxis {
		return value{}, unsupported("gathering at computed indices")
	}
	if axis == v.batchAxis {
		return value{}, errAcrossBatch
	}
	shape := slices.Concat(v.shape[:axis], at.shape, v.shape[axis+1:])
	if err := c.chargeBudgetLike(v, shape); err != nil {
		return value{}, err
	}
	indices := make([]int, len(at.ints))
	for i, index := range at.ints {
		if indices[i], err = axisOf(index, v.shape[axis]); err != nil {
			return value{}, malformed("index %d is out of range for an axis of length %d",
				index, v.shape[axis])
		}
	}
	v, err = c.takeAlongAxis(v, axis, indices)
	v.shape = shape
	if v.batchAxis > axis {
		v.batchAxis += len(at.shape) - 1
	}
	return v, err
}

// gatherND imports GatherND with constant indices into the leading axes, which PyTorch generates
// for z[:, i, j].
func gatherND(c *call) (value, error) {
	v, at := c.args[0], c.args[1]
	if at.layer != nil || at.float || at.batchAxis != noAxis || len(at.ints) == 0 ||
		len(at.shape) == 0 {
		return value{}, unsupported("gathering at computed or empty indices")
	}
	last := len(at.shape) - 1
	depth := at.shape[last]
	if depth > len(v.shape) {
		return value{}, malformed("the indices address %d axes, but the input has %d",
			depth, len(v.shape))
	}
	if v.batchAxis != noAxis && v.batchAxis < depth {
		return value{}, errAcrossBatch
	}
	shape, rows := slices.Concat(at.shape[:last], v.shape[depth:]), v.batchAxis
	if err := cmp.Or(c.chargeBudgetLike(v, shape), chargeBudget(&c.constantBudget, len(at.ints))); err != nil {
		return value{}, err
	}
	indices := make([]int, len(at.ints)/depth)
	for i, index := range at.ints {
		n := v.shape[i%depth]
		k, err := axisOf(index, n)
		if err != nil {
			return value{}, malformed("index %d is out of range for an axis of length %d", index, n)
		}
		indices[i/depth] = indices[i/depth]*n + k
	}
	v.shape, v.batchAxis = []int{size(v.shape[:depth]), size(v.shape[depth:])}, noAxis
	v, err := c.takeAlongAxis(v, 0, indices)
	v.shape = shape
	if rows != noAxis {
		v.batchAxis = rows - depth + last
	}
	return v, err
}

func slice(c *call) (v value, err error) {
	v = c.args[0]
	var lists [4][]int64
	for i := range lists {
		if lists[i], err = c.intsInput(i+1, ""); err != nil {
			return value{}, err
		}
	}
	starts, ends, given, steps := lists[0], lists[1], lists[2], lists[3]
	axes, err := axesOf(given, len(v.shape))
	if !c.args[3].present {
		axes = indexRange(min(len(starts), len(v.shape)))
	}
	if !c.args[4].present {
		steps = slices.Repeat([]int64{1}, len(axes))
	}
	if err != nil || len(starts) != len(axes) || len(ends) != len(axes) || len(steps) != len(axes) {
		return value{}, cmp.Or(err, malformed("the starts, ends, axes and steps inputs must have the "+
			"same length"))
	}
	for i, axis := range axes {
		if v, err = c.sliced(v, axis, starts[i], ends[i], steps[i]); err != nil {
			return value{}, err
		}
	}
	return v, nil
}

func (b *builder) sliced(v value, axis int, start, end, step int64) (value, error) {
	if axis == v.batchAxis && start == 0 && step == 1 &&
		(end == b.batch || end >= 1<<31-1 || b.batch != dynamicBatch && end > b.batch) {
		return v, nil
	}
	if start == dynamicBatch || end == dynamicBatch {
		return value{}, errBatchAsNumber
	}
	if step < 1 {
		return value{}, unsupported("a step of %d", step)
	}
	var indices []int
	n := v.shape[axis]
	if err := b.chargeBudgetLike(v, []int{n}); err != nil {
		return value{}, err
	}
	for i, stop := clampSliceBound(start, n), clampSliceBound(end, n); i < stop; i += int(min(step, int64(n))) {
		indices = append(indices, i)
	}
	return b.takeAlongAxis(v, axis, indices)
}

func split(c *call) (parts []value, err error) {
	v := c.args[0]
	axis, err := axisOf(c.Int("axis", 0), len(v.shape))
	if err != nil {
		return nil, err
	}
	lengths, err := c.intsInput(1, "split")
	if err != nil {
		return nil, err
	}
	n, count := int64(v.shape[axis]), int64(len(c.Outputs))
	// No lengths are given, so split into equal parts. The last part may be shorter.
	if lengths == nil {
		each := (n + count - 1) / count
		lengths = append(slices.Repeat([]int64{each}, int(count-1)), n-each*(count-1))
	}
	if int64(len(lengths)) != count || c.Int("num_outputs", count) != count {
		return nil, malformed("the tensor is split into %d parts, but the operator has %d outputs",
			len(lengths), count)
	}
	return c.splitAxis(v, axis, lengths)
}

// splitAxis splits v along an axis into parts of the given lengths.
func (b *builder) splitAxis(v value, axis int, lengths []int64) (parts []value, err error) {
	if axis == v.batchAxis {
		return nil, errAcrossBatch
	}
	at, n := int64(0), int64(v.shape[axis])
	for _, length := range lengths {
		if length < 0 || length > n-at {
			break
		}
		part, err := b.sliced(v, axis, at, at+length, 1)
		if err != nil {
			return nil, err
		}
		parts, at = append(parts, part), at+length
	}
	if at != n || len(parts) != len(lengths) || len(parts) == 0 {
		return nil, malformed("the lengths of the parts do not add up to the length of the axis (%d)", n)
	}
	return parts, nil
}

// splitToSequence imports SplitToSequence. Its second input is either a list of part lengths, or a
// single length for all parts but the last.
func splitToSequence(c *call) (value, error) {
	v := c.args[0]
	axis, err := axisOf(c.Int("axis", 0), len(v.shape))
	if err != nil {
		return value{}, err
	}
	lengths, err := c.intsInput(1, "")
	if err != nil {
		return value{}, err
	}
	n := int64(v.shape[axis])
	if len(c.args[1].shape) == 0 && lengths[0] > 0 {
		each := lengths[0]
		if n/each > maxRuns {
			return value{}, unsupported("a sequence of %d tensors", n/each)
		}
		lengths = slices.Repeat(lengths, int(n/each))
		if n%each != 0 {
			lengths = append(lengths, n%each)
		}
	}
	parts, err := c.splitAxis(v, axis, lengths)
	return value{present: true, sequence: parts}, err
}

func sequenceAt(c *call) (value, error) {
	at, parts := c.args[1].ints, c.args[0].sequence
	if len(at) != 1 {
		return value{}, unsupported("a non-constant position in a sequence")
	}
	i, err := axisOf(at[0], len(parts))
	return parts[i], err
}
