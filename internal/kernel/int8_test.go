package kernel

import (
	"cmp"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"choir.example/internal/testutil/tier"
)

// Each case targets one variant of the AVX2 tiles, with the bytes that come closest to overflowing
// its 16-bit sums.
func TestInt8LayerIsExact(t *testing.T) {
	tier.Long.Require(t)
	one := func(rng *rand.Rand, of ...int8) int8 { return of[rng.IntN(len(of))] }
	onPaths(t, func(t *testing.T) {
		rng := rand.New(rand.NewPCG(8, 8))
		for _, c := range []struct {
			name   string
			inputs []int8
			narrow bool
		}{
			{"signed", []int8{-128, -128, 127, 127, 0, -3}, false},
			{"unsigned", []int8{127, 127, 127, 0, 5}, false},
			{"narrow", []int8{-128, 127, 127, 127, 9}, true},
		} {
			shapes := [][3]int{{131, 40, 2100}, {700, 50, 12}, {9, 17, 1 << 16}}
			for i := range 300 {
				shapes = append(shapes, [3]int{1 + i%11, 1 + i%83, 1 + i%41})
			}
			for i, s := range shapes {
				m, n, k := s[0], s[1], s[2]
				a, weights := make([]int8, m*Int8Stride(k)), make([]int8, n*k)
				for i := range a {
					a[i] = one(rng, c.inputs...)
				}
				for row := range slices.Chunk(weights, k) {
					floats := make([]float32, k)
					for l := range row {
						row[l] = one(rng, -127, 127, 127, 40)
						floats[l] = float32(row[l])
					}
					if c.narrow {
						QuantiseNarrow(row, floats)
					}
				}
				l := Int8Layer{k, n, make([]int32, PackedInt8(n, k)), random(rng, n), random(rng, n), c.narrow}
				PackInt8(l.Packed, weights, n, k)
				act := []Activation{Identity, ReLU, ReLU6, Tanh, Identity}[i%5]
				if !appliesExactly(t, &l, weights, a, random(rng, m), act) {
					t.Fatalf("%s, %d×%d×%d with activation %d is wrong", c.name, m, n, k, act)
				}
			}
		}
	})
}

// appliesExactly compares Apply with DotInt8 and Rescale. There are gaps between the rows of dst.
func appliesExactly(
	t *testing.T, l *Int8Layer, weights, a []int8, scales []float32, act Activation,
) bool {
	n, k, stride := l.Outputs, l.Inputs, l.Outputs+3
	got := newGuarded(len(scales)*stride-3, 1, float32(77))
	want, sums := slices.Clone(got.x), make([]int32, n)
	for i, scale := range scales {
		for j := range sums {
			sums[j] = DotInt8(a[i*Int8Stride(k):][:k], weights[j*k:][:k])
		}
		Rescale(want[i*stride:][:n], sums, l.Scales, l.Bias, scale, act)
	}
	l.Apply(Matrix{got.x, stride}, a, scales, act)
	got.check(t, "Apply")
	return slices.Equal(got.x, want)
}

// The plain Go code packs several sums into one integer. The largest sums come closest to
// overflowing their fields.
func TestLargestInt8Products(t *testing.T) {
	onPaths(t, func(t *testing.T) {
		const m, k = 7, 200
		weights := slices.Concat(slices.Repeat([]int8{127}, k), slices.Repeat([]int8{-127}, k))
		packed, dst := make([]int32, PackedInt8(2, k)), make([]int32, 2*m)
		PackInt8(packed, weights, 2, k)
		ProductInt8(dst, slices.Repeat([]int8{-128}, m*k), packed, m, 2, k)
		if want := slices.Repeat([]int32{-128 * 127 * k, 128 * 127 * k}, m); !slices.Equal(dst, want) {
			t.Errorf("%v, want %v", dst, want)
		}
	})
}

func TestOneNegativeInputIsNoticed(t *testing.T) {
	onPaths(t, func(t *testing.T) {
		const k = 100
		packed, dst := make([]int32, PackedInt8(1, k)), []int32{0}
		PackInt8(packed, slices.Repeat([]int8{2}, k), 1, k)
		for l := range k {
			a := make([]int8, k)
			a[l] = -1
			ProductInt8(dst, a, packed, 1, 1, k)
			if dst[0] != -2 {
				t.Fatalf("with -1 at %d the product is %d, want -2", l, dst[0])
			}
		}
	})
}

func TestQuantiseNarrow(t *testing.T) {
	onPaths(t, func(t *testing.T) {
		// The positive values at indices 0, 1, 4 and 5 add up to 252, the largest sum of any group.
		x, q := []float32{101, 51, -120, 90, 100, -200, -120, 0, 7}, make([]int8, 9)
		scale := QuantiseNarrow(q, x)
		if want := []int8{50, 26, -60, 45, 50, -100, -60, 0, 4}; scale != 2 || !slices.Equal(q, want) {
			t.Errorf("%v with the scale %v, want %v and 2", q, scale, want)
		}
		scale = QuantiseNarrow(q[:2], []float32{1, float32(math.NaN())})
		if scale == scale || q[0] != 0 {
			t.Errorf("beside NaN: %v with the scale %v", q[:2], scale)
		}
	})
}

func TestProductInt8OfTheSmallestWeights(t *testing.T) {
	const m, n, k = 5, 21, 130
	packed := make([]int32, PackedInt8(n, k))
	PackInt8(packed, slices.Repeat([]int8{-128}, n*k), n, k)
	onPaths(t, func(t *testing.T) {
		dst := make([]int32, m*n)
		ProductInt8(dst, slices.Repeat([]int8{-128}, m*Int8Stride(k)), packed, m, n, k)
		if want := slices.Repeat([]int32{128 * 128 * k}, m*n); !slices.Equal(dst, want) {
			t.Errorf("%v, want %v", dst, want)
		}
	})
}

// Single rows have their own kernels. The shapes cover every remainder of a panel, and both sides
// of the limit in isSmallProduct.
func TestSingleInt8RowIsExact(t *testing.T) {
	onPaths(t, func(t *testing.T) {
		rng := rand.New(rand.NewPCG(9, 9))
		draw := func(n int, of ...int8) (x []int8) {
			for range n {
				x = append(x, of[rng.IntN(len(of))])
			}
			return x
		}
		for n := 1; n <= 50; n++ {
			for i, k := range []int{1, 4, 7, 65, 299} {
				a, weights := draw(Int8Stride(k), -128, 127, 0, 0, 0, -3), draw(n*k, -127, 127, 40, -1)
				l := Int8Layer{k, n, make([]int32, PackedInt8(n, k)), random(rng, n), random(rng, n), false}
				PackInt8(l.Packed, weights, n, k)
				act := []Activation{Identity, ReLU, ReLU6, Tanh}[(n+i)%4]
				if !appliesExactly(t, &l, weights, a, random(rng, 1), act) {
					t.Fatalf("%d×%d with activation %d is wrong", n, k, act)
				}
			}
		}
	})
}

// The pure Go code keeps the sums of two outputs in one integer.
func TestLargestSumsOfASingleRow(t *testing.T) {
	const n, k = panelOutputs, 1 << 16
	var weights []int8
	var want []int32
	for _, w := range slices.Repeat([]int8{127, 127, 127, -128, -128, 127, -128, -128}, 2) {
		weights, want = append(weights, slices.Repeat([]int8{w}, k)...), append(want, -128*k*int32(w))
	}
	packed, dst := make([]int32, PackedInt8(n, k)), make([]int32, n)
	PackInt8(packed, weights, n, k)
	rowInt8Go(dst, slices.Repeat([]int8{-128}, k), packed)
	if !slices.Equal(dst, want) {
		t.Errorf("%v, want %v", dst, want)
	}
}

func TestQuantiseRowAgreesWithSeparateKernels(t *testing.T) {
	onPaths(t, func(t *testing.T) {
		rng := rand.New(rand.NewPCG(10, 10))
		for n := 1; n <= 70; n++ {
			// With -254 as the largest magnitude, every odd value is a tie.
			for _, special := range []float64{0, -254, math.MaxFloat32, math.Inf(-1), math.NaN()} {
				x, want, got := make([]float32, n), make([]int8, n), newGuarded(n, 1, int8(77))
				for i := range x {
					x[i] = float32(rng.IntN(500) - 250)
				}
				x[rng.IntN(n)] = float32(special)
				a, b := QuantiseRow(got.x, x), quantiseBy(want, x, MaxAbs(x)/127)
				got.check(t, "QuantiseRow")
				if cmp.Compare(a, b) != 0 || !slices.Equal(got.x, want) {
					t.Fatalf("%v becomes %v × %v, want %v × %v", x, a, got.x, b, want)
				}
			}
		}
	})
}
