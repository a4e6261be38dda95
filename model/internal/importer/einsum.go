package importer

import (
	"regexp"
	"slices"
	"strings"

	"choir.example/model/internal/nn"
)

// An einsumOperand is a value whose axes are labelled with letters, as in Einstein notation.
type einsumOperand struct {
	value
	letters string
}

// matrixProduct implements the general case of MatMul, in which neither operand has to be a
// constant.
func (f *formula) matrixProduct(a, b value) value {
	if len(a.shape) == 0 || len(b.shape) == 0 {
		return f.fail(malformed("an input of the matrix product is a scalar"))
	}
	const stack = "ABCDEFGHIJKLMNOP"
	x, y, out := "k", "k", stack[len(stack)-max(len(a.shape), len(b.shape), 2)+2:]
	if len(a.shape) > 1 {
		x, out = stack[len(stack)-len(a.shape)+2:]+"mk", out+"m"
	}
	if len(b.shape) > 1 {
		y, out = stack[len(stack)-len(b.shape)+2:]+"kn", out+"n"
	}
	if a.shape[len(x)-1] != b.shape[strings.Index(y, "k")] {
		return f.fail(malformed("the shapes %v and %v cannot be multiplied", a.shape, b.shape))
	}
	return f.contract(einsumOperand{a, x}, einsumOperand{b, y}, out)
}

var equation = regexp.MustCompile(`^([a-zA-Z]{0,16}),([a-zA-Z]{0,16})->([a-zA-Z]{0,16})$`)

func einsum(f *formula, c *call) value {
	text := strings.ReplaceAll(c.Text("equation", ""), " ", "")
	m := equation.FindStringSubmatch(text)
	if m == nil || len(c.args) != 2 || slices.ContainsFunc(m[1:], repeatsLetter) {
		return f.fail(unsupported("the equation %.40q (expected a form such as bi,bj->bij)", text))
	}
	if len(m[1]) != len(c.args[0].shape) || len(m[2]) != len(c.args[1].shape) ||
		filterLetters(m[3], m[1]+m[2], false) != "" {
		return f.fail(malformed("the equation %q does not match the inputs", text))
	}
	return f.contract(einsumOperand{c.args[0], m[1]}, einsumOperand{c.args[1], m[2]}, m[3]).withTypeOf(c.args[0])
}

func repeatsLetter(letters string) bool {
	return strings.ContainsFunc(letters,
		func(r rune) bool { return strings.Count(letters, string(r)) > 1 })
}

// filterLetters returns a subset of `letters`. If `wanted` is true, it keeps those that also occur
// in `others`. If `wanted` is false, it keeps those that do not.
func filterLetters(letters, others string, wanted bool) string {
	return strings.Map(func(r rune) rune {
		if strings.ContainsRune(others, r) != wanted {
			return -1
		}
		return r
	}, letters)
}

// contract multiplies two einsum operands, and sums over the axes whose letters do not appear in
// `out`.
func (f *formula) contract(a, b einsumOperand, out string) value {
	a.value, b.value = f.asView(a.value), f.asView(b.value)
	return f.try(func() (value, error) {
		all := a.letters + filterLetters(b.letters, a.letters, false)
		summed := filterLetters(all, out, false)
		stacked := filterLetters(filterLetters(out, a.letters, true), b.letters, true)
		ofA, ofB := filterLetters(out, b.letters, false), filterLetters(out, a.letters, false)
		lengths, rows, err := axisLengthsOf(out, a, b)
		if err != nil {
			return value{}, err
		}
		x, err := f.stack(a, lengths, stacked, ofA, summed)
		if err != nil {
			return value{}, err
		}
		y, err := f.stack(b, lengths, stacked, ofB, summed)
		if err != nil {
			return value{}, err
		}
		l := newLayer(nn.LayerSpec{Kind: "dot"}, []int{x.shape[0], x.shape[1], y.shape[1]}, x, y)
		have := stacked + ofA + ofB
		v, err := f.viewOf(l, lengths.of(have), noAxis)
		if err == nil {
			v, err = f.transposed(v, indicesOf(out, have)...)
		}
		v.batchAxis = rows
		return v, err
	})
}

// axisLengths maps each letter of an einsum equation to the length of the axis that it labels.
type axisLengths map[rune]int

func (l axisLengths) of(letters string) (shape []int) {
	for _, r := range letters {
		shape = append(shape, l[r])
	}
	return shape
}

// axisLengthsOf returns the length of each axis of the einsum operands, and the position of the
// batch axis in their product. `out` holds the letters that label the product's axes.
func axisLengthsOf(out string, factors ...einsumOperand) (all axisLengths, rows int, err error) {
	all, rows = axisLengths{}, noAxis
	for _, x := range factors {
		for axis, r := range x.letters {
			n := x.shape[axis]
			if n > 1 && all[r] > 1 && n != all[r] {
				return nil, 0, malformed("axes of lengths %d and %d cannot be multiplied", all[r], n)
			}
			all[r] = max(all[r], n)
			if axis == x.batchAxis {
				at := strings.IndexRune(out, r)
				if at < 0 || rows != noAxis && rows != at {
					return nil, 0, errAcrossBatch
				}
				rows = at
			}
		}
	}
	if rows != noAxis && all[rune(out[rows])] != 1 {
		return nil, 0, errAcrossBatch
	}
	return all, rows, nil
}

func indicesOf(letters, in string) (places []int) {
	for _, r := range letters {
		places = append(places, strings.IndexRune(in, r))
	}
	return places
}

// stack returns a layer that transposes the einsum operand x and merges some of its axes. Each
// string in `groups` produces one output axis. The string's letters name the axes of x that are
// merged into that output axis.
func (b *builder) stack(x einsumOperand, all axisLengths, groups ...string) (*layer, error) {
	want := strings.Join(groups, "")
	have := filterLetters(want, x.letters, false) + x.letters
	v, err := b.broadcast(x.value, all.of(have))
	if err == nil {
		v, err = b.transposed(v, indicesOf(want, have)...)
	}
	if err != nil {
		return nil, err
	}
	var shape []int
	for _, letters := range groups {
		shape = append(shape, size(all.of(letters)))
	}
	return v.layer.arranged(v.indices, shape), nil
}
