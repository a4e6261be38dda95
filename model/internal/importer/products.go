package importer

import (
	"regexp"
	"slices"
	"strings"

	"choir.example/model/internal/nn"
)

// A factor is a value whose axes have letters, as in Einstein's notation.
type factor struct {
	value
	letters string
}

// matrixProduct is MatMul of any two values.
func (f *formula) matrixProduct(a, b value) value {
	if len(a.shape) == 0 || len(b.shape) == 0 {
		return f.fail(damaged("it multiplies a scalar"))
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
		return f.fail(damaged("it multiplies the shapes %v and %v", a.shape, b.shape))
	}
	return f.contracted(factor{a, x}, factor{b, y}, out)
}

var equation = regexp.MustCompile(`^([a-zA-Z]{0,16}),([a-zA-Z]{0,16})->([a-zA-Z]{0,16})$`)

func einsum(f *formula, c *call) value {
	text := strings.ReplaceAll(c.Text("equation", ""), " ", "")
	m := equation.FindStringSubmatch(text)
	if m == nil || len(c.args) != 2 || slices.ContainsFunc(m[1:], repeatsLetter) {
		return f.fail(unsupported("the equation %.40q, unlike bi,bj->bij,", text))
	}
	if len(m[1]) != len(c.args[0].shape) || len(m[2]) != len(c.args[1].shape) ||
		among(m[3], m[1]+m[2], false) != "" {
		return f.fail(damaged("the equation %q does not fit its inputs", text))
	}
	return f.contracted(factor{c.args[0], m[1]}, factor{c.args[1], m[2]}, m[3]).like(c.args[0])
}

func repeatsLetter(letters string) bool {
	return strings.ContainsFunc(letters,
		func(r rune) bool { return strings.Count(letters, string(r)) > 1 })
}

// among returns the letters that are among the others, or those that are not.
func among(letters, others string, wanted bool) string {
	return strings.Map(func(r rune) rune {
		if strings.ContainsRune(others, r) != wanted {
			return -1
		}
		return r
	}, letters)
}

// contracted multiplies two factors, and sums over the letters that out lacks.
func (f *formula) contracted(a, b factor, out string) value {
	a.value, b.value = f.computed(a.value), f.computed(b.value)
	return f.do(func() (value, error) {
		all := a.letters + among(b.letters, a.letters, false)
		summed := among(all, out, false)
		stacked := among(among(out, a.letters, true), b.letters, true)
		ofA, ofB := among(out, b.letters, false), among(out, a.letters, false)
		lengths, rows, err := lengthsOf(out, a, b)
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
			v, err = f.transposed(v, placesOf(out, have)...)
		}
		v.rows = rows
		return v, err
	})
}

// lengths has the length of each letter's axis.
type lengths map[rune]int

func (l lengths) of(letters string) (shape []int) {
	for _, r := range letters {
		shape = append(shape, l[r])
	}
	return shape
}

// lengthsOf also returns the axis of out that has the rows.
func lengthsOf(out string, factors ...factor) (all lengths, rows int, err error) {
	all, rows = lengths{}, noAxis
	for _, x := range factors {
		for axis, r := range x.letters {
			n := x.shape[axis]
			if n > 1 && all[r] > 1 && n != all[r] {
				return nil, 0, damaged("it multiplies axes of %d and %d", all[r], n)
			}
			all[r] = max(all[r], n)
			if axis == x.rows {
				at := strings.IndexRune(out, r)
				if at < 0 || rows != noAxis && rows != at {
					return nil, 0, errAcrossRows
				}
				rows = at
			}
		}
	}
	if rows != noAxis && all[rune(out[rows])] != 1 {
		return nil, 0, errAcrossRows
	}
	return all, rows, nil
}

func placesOf(letters, in string) (places []int) {
	for _, r := range letters {
		places = append(places, strings.IndexRune(in, r))
	}
	return places
}

// stack returns a layer with x's values, and an axis for each group of letters.
func (b *builder) stack(x factor, all lengths, groups ...string) (*layer, error) {
	want := strings.Join(groups, "")
	have := among(want, x.letters, false) + x.letters
	v, err := b.broadcast(x.value, all.of(have))
	if err == nil {
		v, err = b.transposed(v, placesOf(want, have)...)
	}
	if err != nil {
		return nil, err
	}
	var shape []int
	for _, letters := range groups {
		shape = append(shape, size(all.of(letters)))
	}
	return v.layer.arranged(v.places, shape), nil
}
