package importer

import (
	"math"
	"slices"

	"choir.example/model/internal/nn"
	"choir.example/model/internal/onnxfile"
)

// A formula builds an ONNX operator out of simple layers. Operands are broadcast and may be
// constants. The layers represent booleans and integers as floats. After the first error, all
// methods do nothing and err holds the error.
type formula struct {
	*builder
	err error
}

// formulaOp returns the implementation of an ONNX operator that is composed of several simple
// layers. The given function adds these layers through a new formula.
func formulaOp(build func(f *formula, c *call) value) func(c *call) ([]value, error) {
	return singleOutput(func(c *call) (value, error) {
		f := &formula{builder: c.builder}
		v := build(f, c)
		return v, f.err
	})
}

// try calls the given function and records its error in f.err. It does nothing if f.err is already
// set.
func (f *formula) try(step func() (value, error)) (v value) {
	if f.err == nil {
		v, f.err = step()
	}
	return v
}

func (f *formula) fail(err error) value {
	return f.try(func() (value, error) { return value{}, err })
}

func scalar(x float32) value {
	return value{present: true, batchAxis: noAxis, float: true, floats: []float32{x}}
}

// isScalar reports whether v is a single constant number that can be broadcast to the shape of
// `other` without adding axes.
func (v value) isScalar(other value) bool {
	return len(v.floats) == 1 && v.batchAxis == noAxis && len(v.shape) <= len(other.shape)
}

// maxExact is the limit up to which float32 represents every integer exactly.
const maxExact = 1 << 24

// asFloats converts the elements of v from integers or booleans to floats.
func (f *formula) asFloats(v value) value {
	return f.try(func() (value, error) {
		for _, n := range v.ints {
			if n != dynamicBatch && (n > maxExact || n < -maxExact) {
				return value{}, unsupported("computing with the integer %d (its magnitude exceeds 2^24)", n)
			}
		}
		if v.layer == nil {
			return f.castConstant(v, onnxfile.Float)
		}
		v.float = true
		return v, nil
	})
}

// asView turns v into the output of a layer, so that other layers can read it. For a constant, it
// adds a frozen "scale" layer that computes 0·input + constant.
func (f *formula) asView(v value) value {
	if v = f.asFloats(v); v.layer != nil {
		return v
	}
	return f.try(func() (value, error) {
		n := len(v.floats)
		if n == 0 || slices.ContainsFunc(v.floats, func(x float32) bool { return x-x != 0 }) {
			return value{}, unsupported("an empty or non-finite constant (for masking, use a finite " +
				"number such as -1e9)")
		}
		l := newLayer(nn.LayerSpec{Kind: "scale", Frozen: true}, []int{n},
			f.input.gathered(make([]int32, n), []int{n}))
		l.tensors = [][]float32{make([]float32, n), slices.Clone(v.floats)}
		return f.viewOf(l, v.shape, v.batchAxis)
	})
}

// materialise ensures that v comes from a layer that outputs exactly the elements of v, each once.
// It adds layers if necessary.
func (f *formula) materialise(v value) value {
	v = f.asView(v)
	return f.try(func() (value, error) { return f.makeBijective(v) })
}

// join broadcasts the values to a common shape and combines them with an elementwise layer of the
// given kind.
func (f *formula) join(kind string, values ...value) value {
	for i, v := range values {
		values[i] = f.asView(v)
	}
	return f.try(func() (value, error) {
		shape, rows, err := broadcastShape(values...)
		for i := 0; i < len(values) && err == nil; i++ {
			values[i], err = f.broadcast(values[i], shape)
		}
		if err != nil {
			return value{}, err
		}
		// Reuse the memory order of an operand if possible, so that this operand needs no
		// reordering layer.
		out, err := f.viewOf(&layer{shape: []int{size(shape)}}, shape, rows)
		if err != nil {
			return value{}, err
		}
		if i := slices.IndexFunc(values, value.isBijective); i >= 0 {
			out.layer, out.indices = values[i].layer, values[i].indices
		}
		out.layer = newLayer(nn.LayerSpec{Kind: kind}, out.layer.shape)
		for _, v := range values {
			places := make([]int32, len(out.indices))
			for i, place := range out.indices {
				places[place] = v.indices[i]
			}
			out.layer.from = append(out.layer.from, v.layer.arranged(places, out.layer.shape))
		}
		return out, nil
	})
}

// affine returns x·factor + shift.
func (f *formula) affine(x value, factor, shift float32) value {
	x = f.materialise(x)
	if f.err != nil {
		return x
	}
	n := x.layer.channels()
	return x.viewOn(nn.LayerSpec{Kind: "scale", Frozen: true},
		slices.Repeat([]float32{factor}, n), slices.Repeat([]float32{shift}, n))
}

func (f *formula) apply(activation string, x value) value {
	x = f.asView(x)
	return f.try(func() (value, error) { return f.activated(x, activation) })
}

func (f *formula) add(a, b value) value { return f.join("add", a, b) }
func (f *formula) mul(a, b value) value { return f.join("multiply", a, b) }
func (f *formula) div(a, b value) value { return f.mul(a, f.apply("reciprocal", b)) }
func (f *formula) neg(x value) value    { return f.affine(x, -1, 0) }

func (f *formula) sub(a, b value) value {
	switch a, b = f.asFloats(a), f.asFloats(b); {
	case b.isScalar(a):
		return f.affine(a, 1, -b.floats[0])
	case a.isScalar(b):
		return f.affine(b, -1, a.floats[0])
	}
	return f.add(a, f.neg(b))
}

// where selects elementwise between two values. The result takes its element from `yes` if the
// condition is positive, and from `no` otherwise.
func (f *formula) where(condition, yes, no value) value {
	return f.join("where", condition, yes, no)
}

// max returns the larger operand unchanged, so it introduces no rounding error. If the first
// operand is NaN, the result is NaN. The same rules apply to formula.min.
func (f *formula) max(a, b value) value {
	if b = f.asFloats(b); len(b.floats) == 1 {
		return f.setBounds(f.where(f.sub(b, a), b, a), float64(b.floats[0]), math.Inf(1))
	}
	return f.where(f.sub(b, a), b, a)
}

func (f *formula) min(a, b value) value {
	if b = f.asFloats(b); len(b.floats) == 1 {
		return f.setBounds(f.where(f.sub(a, b), b, a), math.Inf(-1), float64(b.floats[0]))
	}
	return f.where(f.sub(a, b), b, a)
}

func (f *formula) abs(x value) value { return f.setBounds(f.where(x, x, f.neg(x)), 0, math.Inf(1)) }

// setBounds records that the outputs of v's layer are always in [low, high]. The layer must be
// newly created. Call setBounds only for bounds that the function outputBounds cannot derive by
// interval arithmetic.
func (f *formula) setBounds(v value, low, high float64) value {
	if f.err == nil {
		v.layer.knownBounds = &interval{low, high}
	}
	return v
}
