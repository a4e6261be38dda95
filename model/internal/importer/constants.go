package importer

import (
	"slices"
	"strings"

	"choir.example/model/internal/onnxfile"
)

var errBatchAsNumber = unsupported("using the batch size in a computation")

func shapeOf(c *call) (value, error) {
	v := c.args[0]
	lengths := make([]int64, len(v.shape))
	for axis, length := range v.shape {
		lengths[axis] = int64(length)
		if axis == v.batchAxis {
			lengths[axis] = c.batch
		}
	}
	first, end := clampSliceBound(c.Int("start", 0), len(lengths)),
		clampSliceBound(c.Int("end", maxRank), len(lengths))
	lengths = lengths[first:max(first, end)]
	return integers([]int{len(lengths)}, lengths...), nil
}

// clampSliceBound clamps a slice bound to an axis of n elements. A negative bound counts from the
// end.
func clampSliceBound(bound int64, n int) int {
	if bound < 0 {
		bound += int64(n)
	}
	return int(min(max(bound, 0), int64(n)))
}

// shapeIn reads the operator's input i, a list of axis lengths. It returns a value in which only
// the shape and the batch axis are filled in.
func (c *call) shapeIn(i int) (value, error) {
	list, err := c.intsInput(i, "")
	if err != nil {
		return value{}, err
	}
	v := value{present: true, batchAxis: noAxis}
	for axis, length := range list {
		if length == dynamicBatch && v.batchAxis == noAxis {
			v.batchAxis, length = axis, 1
		}
		if length < 0 || length > maxIndices || axis >= maxRank {
			return value{}, unsupported("a shape with length %d on axis %d", length, axis)
		}
		v.shape = append(v.shape, int(length))
	}
	return v, nil
}

func constantOfShape(c *call) (value, error) {
	v, err := c.shapeIn(0)
	if err == nil {
		err = c.chargeBudgetLike(v, v.shape)
	}
	if err != nil {
		return value{}, err
	}
	t := c.Tensor("value")
	if t == nil {
		t = &onnxfile.Tensor{Type: onnxfile.Float, Floats: []float32{0}}
	}
	if t.Len() != 1 || t.Type == onnxfile.String {
		return value{}, malformed("the value attribute is not a single number")
	}
	n := size(v.shape)
	v.float, v.floats, v.ints = t.Type.IsFloat(), slices.Repeat(t.Floats, n), slices.Repeat(t.Ints, n)
	return v, nil
}

// isZero reports whether v is a constant of floats that are all zero.
func (b *builder) isZero(v value) (bool, error) {
	if err := chargeBudget(&b.constantBudget, len(v.floats)); err != nil || v.layer != nil || !v.float {
		return false, err
	}
	return !slices.ContainsFunc(v.floats, func(x float32) bool { return x != 0 }), nil
}

// broadcastConstants broadcasts all inputs, which are constants, to one shape.
func (c *call) broadcastConstants() ([]value, error) {
	shape, rows, err := broadcastShape(c.args...)
	if err == nil {
		err = chargeBudget(&c.constantBudget, shape...)
	}
	all := make([]value, len(c.args))
	for i := 0; i < len(all) && err == nil; i++ {
		all[i], err = c.broadcast(c.args[i], shape)
		all[i].batchAxis = rows
	}
	if n := len(all); err == nil && all[n-1].float != all[n-2].float {
		err = malformed("the operator mixes integers and floats")
	}
	return all, err
}

// foldConstants evaluates a binary operator whose inputs are both constants.
func foldConstants(c *call) (value, error) {
	all, err := c.broadcastConstants()
	if err != nil {
		return value{}, err
	}
	a, b := all[0], all[1]
	a.floats, a.ints = slices.Clone(a.floats), slices.Clone(a.ints)
	for i, y := range b.floats {
		a.floats[i] = compute(c.Op, a.floats[i], y)
	}
	for i, y := range b.ints {
		if a.ints[i], err = computeLength(c.Op, a.ints[i], y); err != nil {
			return value{}, err
		}
	}
	if a.float && slices.Contains(comparisons, c.Op) {
		return c.castToBool(a)
	}
	return a, nil
}

var comparisons = []string{"Equal", "Greater", "GreaterOrEqual", "Less", "LessOrEqual"}

func compute[T float32 | int64](op string, x, y T) T {
	switch {
	case op == "Add":
		return x + y
	case op == "Sub":
		return x - y
	case op == "Mul":
		return x * y
	case op == "Div":
		return x / y
	case op == "Max" || op == "Or":
		return max(x, y)
	case op == "Min" || op == "And":
		return min(x, y)
	// For the Not operator, the caller passes y = 0.
	case x == y && (strings.HasSuffix(op, "Equal") || op == "Not"),
		x > y && strings.HasPrefix(op, "Greater"), x < y && strings.HasPrefix(op, "Less"):
		return 1
	}
	return 0
}

// computeLength applies a binary operator to two integers, which may be axis lengths. An operand
// may be dynamicBatch, the placeholder for an unknown batch size. In that case only trivial
// operations, such as multiplying by 1, are supported.
func computeLength(op string, x, y int64) (int64, error) {
	switch {
	case op == "Div" && y == 0:
		return 0, malformed("division by zero")
	case x != dynamicBatch && y != dynamicBatch,
		op == "Mul" && (x == 1 || y == 1), op == "Div" && y == 1,
		op == "Equal" && x <= 0 && y <= 0:
		return compute(op, x, y), nil
	}
	return 0, errBatchAsNumber
}

func where(c *call) (value, error) {
	all, err := c.broadcastConstants()
	if err != nil {
		return value{}, err
	}
	condition, yes, v := all[0], all[1], all[2]
	if condition.float {
		return value{}, malformed("the condition is not boolean")
	}
	v.floats, v.ints = slices.Clone(v.floats), slices.Clone(v.ints)
	for i, holds := range condition.ints {
		if holds != 0 && v.float {
			v.floats[i] = yes.floats[i]
		} else if holds != 0 {
			v.ints[i] = yes.ints[i]
		}
	}
	return v, nil
}
