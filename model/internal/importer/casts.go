package importer

import (
	"math"

	"choir.example/model/internal/onnxfile"
)

func cast(c *call) (value, error) {
	v, to := c.args[0], onnxfile.Type(c.Int("to", 0))
	switch {
	case to != onnxfile.Bool:
		return c.castValue(v, to)
	case v.layer == nil:
		return c.castToBool(v)
	case v.layer.mask:
		v.float = false
		return v, nil
	}
	f := &formula{builder: c.builder}
	v = f.mask(f.abs(v), 1, 0)
	return v, f.err
}

// castToBool converts a constant to booleans, which are true for non-zero elements.
func (b *builder) castToBool(v value) (value, error) {
	if err := b.chargeBudgetLike(v, v.shape); err != nil {
		return value{}, err
	}
	out := value{present: true, shape: v.shape, batchAxis: v.batchAxis}
	for _, x := range v.floats {
		out.ints = append(out.ints, 1-int64(compute("Equal", x, 0)))
	}
	for _, n := range v.ints {
		out.ints = append(out.ints, 1-compute("Equal", n, 0))
	}
	return out, nil
}

func castLike(c *call) (value, error) {
	// Reject a cast to an integer type. The importer does not distinguish between integer types, so
	// it cannot tell which one is wanted.
	if !c.args[1].float {
		return value{}, unsupported("a cast to an integer type")
	}
	return c.castValue(c.args[0], onnxfile.Float)
}

// castValue casts v to the given type. All floating-point types are treated as float32.
func (b *builder) castValue(v value, to onnxfile.Type) (value, error) {
	if !to.IsFloat() && to != onnxfile.Int64 && to != onnxfile.Int32 {
		return value{}, unsupported("a cast to ONNX type %d", to)
	}
	if v.layer == nil {
		return b.castConstant(v, to)
	}
	if v.float && !to.IsFloat() && !b.holdsIntegers(v) {
		return value{}, unsupported("casting a value to an integer (unless it comes from an id or " +
			"category column)")
	}
	v.float = to.IsFloat()
	return v, nil
}

func (b *builder) castConstant(v value, to onnxfile.Type) (value, error) {
	if err := b.chargeBudgetLike(v, v.shape); err != nil {
		return value{}, err
	}
	cast := value{present: true, shape: v.shape, batchAxis: v.batchAxis, float: to.IsFloat()}
	if v.float && cast.float {
		return v, nil
	}
	for _, x := range v.floats {
		if !(math.Abs(float64(x)) < math.MaxInt32) {
			return value{}, unsupported("casting %g to an integer", x)
		}
		cast.ints = append(cast.ints, int64(x))
	}
	for _, n := range v.ints {
		switch {
		case cast.float && n == dynamicBatch:
			return value{}, errBatchAsNumber
		case cast.float:
			cast.floats = append(cast.floats, float32(n))
		case to == onnxfile.Int32 && n != dynamicBatch:
			cast.ints = append(cast.ints, int64(int32(n)))
		default:
			cast.ints = append(cast.ints, n)
		}
	}
	return cast, nil
}
