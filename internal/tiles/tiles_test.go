package tiles

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"math"
	"math/big"
	"math/rand/v2"
	"slices"
	"testing"

	"choir.example/internal/encoding/canon"
)

// mixedTensors has a bias, a small matrix, and two large tensors whose last tiles are short.
var mixedTensors = []Tensor{{Shape: []int{5000}}, {Shape: []int{30, 40}},
	even(300, 500), even(8292, 1, 8)}

// even returns a tensor of random values, which no size makes exact.
func even(shape ...int) Tensor {
	t := Tensor{Shape: shape}
	t.Values = normal(rand.New(rand.NewPCG(0, 0)), t.len(), 1)
	return t
}

func normal(r *rand.Rand, n int, scale float64) []float32 {
	x := make([]float32, n)
	for k := range x {
		x[k] = float32(r.NormFloat64() * scale)
	}
	return x
}

func meanOf(p *Plan, s *Sum, weight int64) []float64 {
	mean := make([]float64, p.Len())
	for i, t := range p.tiles {
		s.Mean(i, weight, mean[t.From:t.To])
	}
	return mean
}

func encoded(s *Sum) []byte {
	var b bytes.Buffer
	_, _ = s.WriteTo(&b)
	return b.Bytes()
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// relativeError returns the norm of got − want over the norm of want.
func relativeError(got, want []float64) float64 {
	difference := slices.Clone(got)
	for k := range difference {
		difference[k] -= want[k]
	}
	return RMS(difference) / RMS(want)
}

func TestShapesChooseTheExactTensors(t *testing.T) {
	large := Tensor{Shape: []int{1000, 1000}}
	for _, c := range []struct {
		shape     []int
		withLarge bool
		own, want bool
	}{
		{[]int{4095}, true, true, true},
		{[]int{63, 65}, true, true, true},
		{[]int{64, 64}, true, true, false},
		{[]int{1, 50_000, 1}, true, true, true},
		{[]int{1 << 16}, true, true, false},
		{nil, true, true, true},
		{[]int{100, 784}, false, true, true},
		{[]int{10}, false, false, false},
	} {
		tensors := []Tensor{{Shape: c.shape}}
		if c.withLarge {
			tensors = append(tensors, large)
		}
		if got := NewPlan(tensors, 1, c.own).Tile(0).Exact; got != c.want {
			t.Errorf("%+v: exact is %v", c, got)
		}
	}
}

func TestTensorsOfUnknownScalesAreExact(t *testing.T) {
	zeros := Tensor{Shape: []int{40, 4000}, Values: make([]float32, 160_000)}
	unscaled := even(40, 4000)
	padded := even(4000, 40)
	for row := range 40 {
		unscaled.Values[4000*row+7] *= 1e-4
		padded.Values[row] = 0
	}
	fewClasses := even(4, 300_000)
	for row := range 4 {
		fewClasses.Values[300_000*row] *= 1e-6
	}
	for name, c := range map[string]struct {
		tensors []Tensor
		want    bool
	}{
		"a head with few classes": {[]Tensor{fewClasses, even(64, 64)}, true},
		"a linear model of zeros": {[]Tensor{zeros, even(40)}, true},
		"centroids":               {[]Tensor{unscaled}, true},
		"embeddings":              {[]Tensor{padded, even(40, 10)}, false},
		"a flattened network":     {[]Tensor{even(200_000)}, false},
		"an adapter":              {[]Tensor{zeros, even(40, 4000), zeros, even(40, 4000)}, true},
		"a large adapter":         {slices.Repeat([]Tensor{zeros, even(40, 4000)}, 4), true},
		"a large input layer":     {[]Tensor{unscaled, even(1000, 1000)}, true},
		"a batch of one matrix":   {[]Tensor{{Shape: []int{1, 40, 4000}, Values: unscaled.Values}}, true},
	} {
		if got := NewPlan(c.tensors, 1, true).Tile(0).Exact; got != c.want {
			t.Errorf("%s: exact is %v", name, got)
		}
	}
}

func TestTrainedValuesReviseTheExactTensors(t *testing.T) {
	zeros := Tensor{Shape: []int{400, 400}, Values: make([]float32, 160_000)}
	unscaled := even(400, 400)
	for k := range 400 {
		unscaled.Values[k] *= 1e-3
	}
	deep := func(first Tensor) []Tensor { return []Tensor{first, even(64, 64), even(64, 64)} }
	p := NewPlan(deep(zeros), 1, true)
	for i, step := range []struct {
		first Tensor
		exact bool
	}{{zeros, true}, {unscaled, true}, {even(400, 400), false}, {unscaled, true}} {
		p = p.Revised(deep(step.first)).Next(slices.Repeat(Sizes{1}, p.Count()), true)
		if p.Tile(0).Exact != step.exact || !p.Rotates() || p.Tile(p.Count()-1).Exact {
			t.Errorf("round %d: exact is %v, and rotates is %v", i+1, p.Tile(0).Exact, p.Rotates())
		}
	}

	shallow := NewPlan([]Tensor{zeros, even(64, 64)}, 1, true)
	if shallow.Revised([]Tensor{even(400, 400), even(64, 64)}).IsCompressible() {
		t.Error("a shallow model that started as zeros is compressed")
	}
}

func TestAHugeUnevenMatrixTurnsCompressionOffInstead(t *testing.T) {
	huge := Tensor{Shape: []int{4096, 4096}, Values: make([]float32, 1<<24)}
	zeros := Tensor{Shape: []int{64, 64}, Values: make([]float32, 1<<12)}
	p := NewPlan([]Tensor{huge, zeros}, 1, true)
	if p.IsCompressible() || p.Rounded() != 1<<24 {
		t.Errorf("compressible is %v, and %d values are rounded", p.IsCompressible(), p.Rounded())
	}
	// A column that is a millionth of the tile's level still spans a step.
	decoded, err := DecodePlan(p.Next(slices.Repeat(Sizes{1}, p.Count()), true).Encode())
	if err != nil {
		t.Fatal(err)
	}
	group := Group{Unit: 1, Weights: []uint64{1, 1, 1}, Threshold: 3}
	if step := decoded.Lanes(group).All[0].step; step > 1e-6 {
		t.Errorf("the masked step is %v", step)
	}
	huge.Values[0] = 1
	if !p.Revised([]Tensor{huge, zeros}).IsCompressible() {
		t.Error("the matrix has become even, but the model is not compressed")
	}
}

func TestTheOrderOfTensorsDoesNotDecideWhichAreExact(t *testing.T) {
	almostAll := Tensor{Shape: []int{2047, 4096}, Values: make([]float32, 2047*4096)}
	small := Tensor{Shape: []int{100, 100}, Values: make([]float32, 100*100)}
	for _, tensors := range [][]Tensor{{almostAll, small}, {small, almostAll}} {
		if p := NewPlan(tensors, 1, true); p.Rounded() != almostAll.len() {
			t.Errorf("with %v first, %d values are rounded", tensors[0].Shape, p.Rounded())
		}
	}
}

func TestALongVectorThatStartsAsZerosIsNeverCompressed(t *testing.T) {
	zeros := Tensor{Shape: []int{1 << 20}, Values: make([]float32, 1<<20)}
	trained := []Tensor{even(3), even(1 << 20)}
	if !NewPlan(trained, 1, true).IsCompressible() {
		t.Error("a flattened network is not compressed")
	}
	p := NewPlan([]Tensor{even(3), zeros}, 1, true).Revised(trained).Revised(trained)
	if p.IsCompressible() || !p.Tile(1).fine {
		t.Errorf("compressible is %v, and the tile is %+v", p.IsCompressible(), p.Tile(1))
	}
}

func BenchmarkRevisedPlan(b *testing.B) {
	tensors := slices.Repeat([]Tensor{even(2500, 2500)}, 4)
	p := NewPlan(tensors, 1, true)
	for b.Loop() {
		p.Revised(tensors)
	}
}

func TestAModelWithOneMatrixIsNotCompressed(t *testing.T) {
	centroids := NewPlan([]Tensor{even(2000, 784), even(2000)}, 1, true)
	next := centroids.Next(slices.Repeat(Sizes{1}, centroids.Count()), true)
	if centroids.IsCompressible() || next.Rotates() || centroids.Tile(0).Exact {
		t.Error("centroids are compressed, or exact")
	}
	for _, tensors := range [][]Tensor{{even(2000, 784), even(784, 2)}, {even(200_000)}} {
		if !NewPlan(tensors, 1, true).IsCompressible() {
			t.Errorf("a network with the shape %v is not compressible", tensors[0].Shape)
		}
	}
}

func TestAPlanDescribesOnlyItsOwnTensors(t *testing.T) {
	half := []Tensor{{Shape: []int{10}, Type: BFloat16}}
	p := NewPlan(half, 1, true)
	if !p.Describes(half) || p.Describes([]Tensor{{Shape: []int{10}}}) ||
		p.Describes([]Tensor{{Shape: []int{4}, Type: BFloat16}, {Shape: []int{6}, Type: BFloat16}}) {
		t.Error("a plan must describe exactly the lengths and types of its tensors")
	}
}

func TestPlanComesBack(t *testing.T) {
	p := NewPlan(append(mixedTensors, Tensor{Shape: []int{0}}, Tensor{Shape: []int{3}, Type: BFloat16}), 2, true)
	sizes := make(Sizes, p.Count())
	for i := range sizes[:len(sizes)-12] {
		sizes[i] = math.Ldexp(1, i%9-20)
	}
	for _, plan := range []*Plan{p, p.Widened(2), p.Next(sizes, true)} {
		b := plan.Encode()
		back := must(DecodePlan(b))
		if !bytes.Equal(back.Encode(), b) || !slices.Equal(back.tiles, plan.tiles) ||
			!slices.Equal(back.levels, plan.levels) {
			t.Error("the plan has changed")
		}
		if _, err := DecodePlan(b[:len(b)-1]); err == nil {
			t.Error("a truncated plan was accepted")
		}
	}
}

// The values span 36 orders of magnitude within one tensor, and change by as much.
func TestExactTilesKeepEveryDigit(t *testing.T) {
	p := NewPlan([]Tensor{{Shape: []int{6}}}, 1, true)
	base := []float32{1, 0, 1e10, -3e-18, 7, 0}
	trained := [][]float32{{1e-8, 2e-18, 3e10, 1e-17, 7, 1e18}, {3e-8, 1e-18, 1, -1e-17, 7, -1e17}}
	weights := []int64{1000, 3}
	s := NewSum(1)
	for i, values := range trained {
		chunks := must(p.Round(0, Vector{Values: values, Base: base}, Rounding{Step: 4}))
		if err := s.AddChecked(p, 0, chunks, weights[i]); err != nil {
			t.Fatal(err)
		}
	}
	for k, delta := range meanOf(p, s, 1003) {
		want := (1000*float64(trained[0][k]) + 3*float64(trained[1][k])) / 1003
		if got := float64(base[k]) + delta; math.Abs(got-want) > 3e-8*math.Abs(want) {
			t.Errorf("value %d is %v; expected %v", k, got, want)
		}
	}
}

func TestRoundingFollowsEachTile(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	p := NewPlan([]Tensor{even(32, Size)}, 1, true)
	var x []float32
	for i := range 32 {
		x = append(x, normal(r, Size, math.Pow(10, float64(i-16)))...)
	}
	for step, limit := range map[float64]float64{0: 2e-6, 1.0 / 256: 0.002, 4: 1.7} {
		s := NewSum(p.Count())
		chunks := must(p.Round(0, Vector{Values: x}, Rounding{Step: step}))
		if err := s.AddChecked(p, 0, chunks, 5); err != nil {
			t.Fatal(err)
		}
		mean := meanOf(p, s, 5)
		for i, tile := range p.tiles {
			var want []float64
			var along float64
			for k, v := range x[tile.From:tile.To] {
				want = append(want, float64(v))
				along += float64(v) * mean[tile.From+k]
			}
			bias := along/Size/square(RMS(want)) - 1
			if e := relativeError(mean[tile.From:tile.To], want); e > limit || math.Abs(bias) > 0.08 {
				t.Errorf("step %v, tile %d: error %v, bias %v", step, i, e, bias)
			}
		}
	}
}

func TestValuesOutOfRangeAreRefused(t *testing.T) {
	p := NewPlan(mixedTensors, 1, true)
	for _, at := range []int{3, 100_000} {
		for _, bad := range []float64{math.NaN(), math.Inf(-1), 1e20} {
			x := make([]float32, p.Len())
			x[at] = float32(bad)
			_, plain := p.Round(0, Vector{Values: x}, Rounding{})
			_, masked := p.Hold([]Vector{{Values: x}}, 0)
			for _, err := range []error{plain, masked} {
				if e, ok := errors.AsType[*RangeError](err); !ok || e.Index != at {
					t.Errorf("%v at %d: %v", bad, at, err)
				}
			}
		}
	}
}

// The updates' scales differ so much that some tiles need wide integers in some orders.
func TestSumIsExactInAnyOrder(t *testing.T) {
	r := rand.New(rand.NewPCG(3, 4))
	p := NewPlan(mixedTensors, 1, true)
	for _, spread := range []int{1, 25, 70} {
		var updates [][][]byte
		var weights []int64
		want := make([]big.Float, p.Len()/97)
		for range 6 {
			x := normal(r, p.Len(), math.Ldexp(1, r.IntN(spread)-30))
			chunks := must(p.Round(0, Vector{Values: x}, Rounding{Step: float64(r.IntN(3))}))
			weight := 1 + r.Int64N(1<<20)
			if err := p.Values(chunks, 0, x); err != nil {
				t.Fatal(err)
			}
			for k := range want {
				term := big.NewFloat(float64(x[97*k]) * float64(weight))
				want[k].SetPrec(300).Add(&want[k], term)
			}
			updates = append(updates, chunks)
			weights = append(weights, weight)
		}
		var first []byte
		for range 5 {
			parts := []*Sum{NewSum(p.Count()), NewSum(p.Count()), NewSum(p.Count())}
			for _, i := range r.Perm(len(updates)) {
				if err := parts[r.IntN(3)].Add(0, updates[i], weights[i]); err != nil {
					t.Fatal(err)
				}
			}
			s := parts[0]
			if err := errors.Join(s.Merge(parts[1]),
				s.MergeFrom(canon.NewReader(encoded(parts[2])))); err != nil {
				t.Fatal(err)
			}
			if first == nil {
				first = encoded(s)
			} else if !bytes.Equal(first, encoded(s)) {
				t.Fatalf("spread %d: the encoding depends on the order", spread)
			}
			mean := meanOf(p, s, 1)
			for k := range want {
				if nearest, _ := want[k].Float64(); mean[97*k] != nearest {
					t.Fatalf("spread %d: value %d is %v; expected %v", spread, 97*k, mean[97*k], nearest)
				}
			}
			s.Clear()
			if !bytes.Equal(encoded(s), encoded(NewSum(p.Count()))) {
				t.Fatal("a cleared sum is not empty")
			}
		}
	}
}

func TestRotationEvensOutAndComesBack(t *testing.T) {
	rotation := newRotation(7)
	spare := make([]float32, Size)
	for _, n := range []int{minRotated, 300, 4096, 5000, Size} {
		x := make([]float32, n)
		x[3] = 100
		x[n-2] = -100
		y := slices.Clone(x)
		rotation.apply(y, spare)
		if top := max(slices.Max(y), -slices.Min(y)); float64(top) > 7*RMS(x) ||
			math.Abs(RMS(y)/RMS(x)-1) > 1e-5 {
			t.Errorf("%d values: the largest is %v, and the size %v", n, top, RMS(y)/RMS(x))
		}
		rotation.undo(y, spare)
		for k := range x {
			if math.Abs(float64(x[k]-y[k])) > 1e-3 {
				t.Fatalf("%d values: value %d comes back as %v", n, k, y[k])
			}
		}
	}
}

// sumInLanes adds updates as a masked round does. ok is false if that round would be void.
func sumInLanes(p *Plan, weights []uint64, base []float32, trained [][]float32) (_ *Sum, ok bool) {
	lanes := p.Lanes(Group{Round: 1, Unit: 1024, Weights: weights, Threshold: 3})
	totals := make([][]int64, p.Count())
	ok = true
	for node, values := range trained {
		chunks := must(p.Hold([]Vector{{Values: slices.Clone(values), Base: base}}, uint64(node)))
		held := must(p.ReadHeld(chunks))
		for i, lane := range lanes.All {
			q := make([]int64, lane.Length)
			ok = lanes.Fill(i, held, weights[node], q) && ok
			for k, x := range totals[i] {
				q[k] += x
			}
			totals[i] = q
		}
	}
	s := NewSum(p.Count())
	for i, q := range totals {
		limit := int64(1) << (lanes.All[i].Bits - 1)
		if slices.Max(q) >= limit || slices.Min(q) < -limit {
			if !lanes.All[i].Wraps {
				panic("a wide lane has wrapped")
			}
			ok = false
		}
	}
	return s, ok && lanes.AddTo(s, func(i int, dst []int64) error {
		copy(dst, totals[i])
		return nil
	}) == nil
}

var threeWeights = []uint64{1000, 601, 299}

func weightedMean(trained [][]float32) []float64 {
	mean := make([]float64, len(trained[0]))
	for node, x := range trained {
		for k, v := range x {
			mean[k] += float64(v) * float64(threeWeights[node]) / 1900
		}
	}
	return mean
}

// Each tensor has a scale of its own. After a wide round, the large ones take 9 bits.
func TestLanesFollowEachTensor(t *testing.T) {
	r := rand.New(rand.NewPCG(5, 6))
	p := NewPlan(mixedTensors, 1, true)
	for round, limits := range [][]float64{{1e-7, 1e-7, 1e-3, 1e-6}, {1e-7, 1e-7, 0.16, 0.16}} {
		var trained [][]float32
		for range 3 {
			trained = append(trained, slices.Concat(normal(r, 5000, 1e10), normal(r, 1200, 1e-8),
				normal(r, 150_000, 1e-4), normal(r, 8*8292, 100)))
		}
		s, ok := sumInLanes(p, threeWeights, nil, trained)
		if !ok {
			t.Fatalf("round %d is void", round)
		}
		got := meanOf(p, s, 1900)
		want := weightedMean(trained)
		for i, tensor := range p.tensors() {
			from := tensor[0].From
			to := tensor[len(tensor)-1].To
			if e := relativeError(got[from:to], want[from:to]); e > limits[i] {
				t.Errorf("round %d, tensor %d: the error is %v", round, i, e)
			}
		}
		p = p.Next(Sizes(nil).Observe(s, threeWeights), true)
		if lane := p.Lanes(Group{1, 1024, threeWeights, 3}).All[5]; lane.Bits != 9 {
			t.Errorf("a large tensor has %d bits", lane.Bits)
		}
	}
}

// However large an update suddenly is, it is void or right, and a later round has room for it.
func TestSuddenUpdatesAreNeverClipped(t *testing.T) {
	r := rand.New(rand.NewPCG(7, 8))
	first := NewPlan([]Tensor{{Shape: []int{10}}, {Shape: []int{128 * Size}}}, 1, true)
	for _, c := range []struct {
		at    int
		value float32
		voids int
	}{{100, 1e4, 1}, {100, 1e10, 2}, {3, 1e12, 0}, {3, 1e16, 2}} {
		trained := [][]float32{normal(r, first.Len(), 1e-3), normal(r, first.Len(), 1e-3),
			normal(r, first.Len(), 1e-3)}
		trained[1][c.at] = c.value
		p := first.Next(slices.Repeat(Sizes{1e-3}, first.Count()), true)
		s, ok := sumInLanes(p, threeWeights, nil, trained)
		voids := 0
		for !ok && voids < MaxWraps {
			voids++
			s, ok = sumInLanes(first.Widened(voids), threeWeights, nil, trained)
		}
		got := meanOf(first, s, 1900)[c.at]
		if want := weightedMean(trained)[c.at]; voids != c.voids || math.Abs(got/want-1) > 1e-6 {
			t.Errorf("%+v: got %v after %d void rounds; expected %v", c, got, voids, want)
		}
	}
}

// Each round changes 30 of 40,000 rows, so most tiles are zero in one round and not in the next.
func TestSparseEmbeddingsVoidNoRound(t *testing.T) {
	r := rand.New(rand.NewPCG(9, 10))
	const rows, width = 40_000, 32
	p := NewPlan([]Tensor{{Shape: []int{rows, width}}, {Shape: []int{100, 100}}}, 1, true)
	for round := range 8 {
		trained := make([][]float32, 3)
		for node := range trained {
			trained[node] = make([]float32, p.Len())
			for range 10 {
				copy(trained[node][width*r.IntN(rows):], normal(r, width, 0.01))
			}
		}
		s, ok := sumInLanes(p, threeWeights, nil, trained)
		if e := relativeError(meanOf(p, s, 1900), weightedMean(trained)); !ok || e > 0.25 {
			t.Fatalf("round %d: void is %v, and the error %v", round, !ok, e)
		}
		p = p.Next(Sizes(nil).Observe(s, threeWeights), true)
		if !p.isRotated(0) || p.isRotated(p.Count()-1) {
			t.Fatal("expected narrow lanes only for the tensor that changed")
		}
	}
}

// One node alone changes the values. Without noise, the sum would be its weight times a point of
// the lattice, and would thus name the node.
func TestWideSumsHideTheLattice(t *testing.T) {
	r := rand.New(rand.NewPCG(11, 12))
	for _, number := range []NumberType{Float32, Float16, BFloat16} {
		for _, n := range []int{2000, 1 << 17} {
			tensor := even(n)
			tensor.Type = number
			p := NewPlan([]Tensor{tensor}, 1, true)
			base := slices.Repeat([]float32{64}, n)
			lattice := spacing(64, number)
			changed := slices.Clone(base)
			for k := range changed[:n/2] {
				changed[k] += float32(float64(1+r.IntN(20)) * lattice)
			}
			s, _ := sumInLanes(p, threeWeights, base, [][]float32{base, changed, base})
			sum := meanOf(p, s, int64(threeWeights[1]))
			var quarters [4]float64
			for k, x := range sum[:n/2] {
				offset := (x - float64(changed[k]-64)) / lattice
				quarters[min(max(int(4*offset+2), 0), 3)] += 2 / float64(n)
			}
			if slices.Min(quarters[:]) < 0.2 || RMS(sum[n/2:]) != 0 {
				t.Errorf("type %d, %d values: the offsets fall into %v", number, n, quarters)
			}
		}
	}
}

// The node's weight is 7 × 32. If it alone changes a value, the sum must not be a multiple of 7
// more often than any number is.
func TestWideSumsAreNotMultiplesOfAWeight(t *testing.T) {
	r := rand.New(rand.NewPCG(17, 18))
	for _, number := range []NumberType{Float32, BFloat16} {
		for _, n := range []int{Size, 1 << 17} {
			tensor := even(n)
			tensor.Type = number
			p := NewPlan([]Tensor{tensor}, 1, true)
			base := slices.Repeat([]float32{64}, n)
			changed := slices.Clone(base)
			for k := range changed {
				changed[k] += float32(float64(1+r.IntN(20)) * spacing(64, number))
			}
			held := must(p.ReadHeld(must(p.Hold([]Vector{{Values: changed, Base: base}}, 1))))
			lanes := p.Lanes(Group{Unit: 256, Weights: []uint64{160, 192, 224}, Threshold: 3})
			q := make([]int64, lanes.All[0].Length)
			lanes.Fill(0, held, 224, q)
			multiples := 0
			for k, x := range q[:Size] {
				if p.Tile(0).Exact {
					x += q[Size+k] % 7 * (1 << digitBits % 7)
				}
				if x%7 == 0 {
					multiples++
				}
			}
			if share := float64(multiples) / Size; math.Abs(share-1.0/7) > 0.015 {
				t.Errorf("type %d, %d values: %.3f of the integers are multiples of 7", number, n, share)
			}
		}
	}
}

// The stage kernels runs this test on each instruction set.
func TestBitsAreTheSameEverywhere(t *testing.T) {
	r := rand.New(rand.NewPCG(13, 14))
	p := NewPlan(mixedTensors, 1, true)
	trained := make([][]float32, 3)
	for node := range trained {
		for range p.Len() {
			trained[node] = append(trained[node], float32(r.Int32())*0x1p-40)
		}
	}
	h := sha256.New()
	for _, step := range []float64{0, 4} {
		for _, chunk := range must(p.Round(0, Vector{Values: trained[0]}, Rounding{Step: step})) {
			h.Write(chunk)
		}
		s, _ := sumInLanes(p, threeWeights, trained[0], trained)
		p = p.Next(Sizes(nil).Observe(s, threeWeights), true)
		h.Write(encoded(s))
		h.Write(p.Encode())
	}
	if got := fmt.Sprintf("%.8x", h.Sum(nil)); got != "10f740dae8258b10" {
		t.Errorf("the digest is %s", got)
	}
}

func FuzzChunk(f *testing.F) {
	p := NewPlan([]Tensor{{Shape: []int{3}}}, 1, false)
	x := Vector{Values: []float32{1, -2, 1e-9}}
	f.Add(must(p.Round(0, x, Rounding{}))[0])
	f.Add(must(p.Round(0, x, Rounding{Step: 1}))[0])
	f.Add(must(NewPlan([]Tensor{{Shape: []int{3}}}, 1, true).Round(0, x, Rounding{}))[0])
	f.Add(p.Encode())
	f.Fuzz(func(t *testing.T, b []byte) {
		_, _ = DecodePlan(b)
		_ = NewSum(1).MergeFrom(canon.NewReader(b))
		s := NewSum(1)
		if s.Add(0, [][]byte{b}, 1<<20) != nil {
			return
		}
		back := NewSum(1)
		if err := back.MergeFrom(canon.NewReader(encoded(s))); err != nil ||
			!bytes.Equal(encoded(back), encoded(s)) {
			t.Errorf("the sum does not come back: %v", err)
		}
	})
}

func BenchmarkTiles(b *testing.B) {
	r := rand.New(rand.NewPCG(15, 16))
	p := NewPlan([]Tensor{{Shape: []int{128 * Size}}}, 1, true)
	v := Vector{Values: normal(r, p.Len(), 1e-3), Base: normal(r, p.Len(), 1e-3)}
	run := func(name string, f func()) {
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				f()
			}
			b.ReportMetric(float64(b.Elapsed())/float64(b.N*p.Len()), "ns/value")
		})
	}
	s := NewSum(p.Count())
	for name, step := range map[string]float64{"coded": 4, "packed": 0} {
		chunks := must(p.Round(0, v, Rounding{Step: step}))
		run("round/"+name, func() { must(p.Round(0, v, Rounding{Step: step})) })
		run("add/"+name, func() { _ = s.Add(0, chunks, 1) })
	}
	run("encode sum", func() { encoded(s) })
	narrow := p.Next(slices.Repeat(Sizes{1e-3}, p.Count()), true)
	for name, plan := range map[string]*Plan{"wide": p, "narrow": narrow} {
		held := must(plan.ReadHeld(must(plan.Hold([]Vector{v}, 1))))
		lanes := plan.Lanes(Group{1, 1024, threeWeights, 3})
		q := make([]int64, Size)
		run("hold/"+name, func() { must(plan.Hold([]Vector{{Values: v.Values}}, 1)) })
		run("fill/"+name, func() {
			for i := range lanes.All {
				lanes.Fill(i, held, 1000, q)
			}
		})
		run("unmask/"+name, func() {
			s.Clear()
			_ = lanes.AddTo(s, func(_ int, dst []int64) error {
				copy(dst, q)
				return nil
			})
		})
	}
}
