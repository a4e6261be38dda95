package schemas_test

import (
	"bytes"
	"math"
	"slices"
	"strings"
	"testing"

	"choir.example/internal/data/datatest"
	"choir.example/internal/data/schemas"
)

// TestCollectByHand uses three rows; the sums are in the layout of StatLen. age is scaled to
// (x+10)/100, spent to log(1+x)/log(1001).
func TestCollectByHand(t *testing.T) {
	s, nan := datatest.Visits(t), math.NaN()
	rows := []schemas.Row{
		{-10, 1000, 0, 1, 0, 1}, // 0 and 1
		{40, nan, 2, nan, 1, 0}, // 0.5
		{90, 0, nan, 0, 1, 0},   // 1 and 0
	}
	want := []int64{
		3, 1, schemas.StatGrid * 3 / 2, schemas.StatGrid * 5 / 4, // age
		2, 1, schemas.StatGrid, schemas.StatGrid, // spent
		1, 0, 1, // day
		2, 1, // member
		1, 2, // shop
		3, 1, // label
	}
	sums := schemas.Collect(s, rows)
	if !slices.Equal(sums, want) || len(sums) != s.StatLen() {
		t.Fatalf("sums %v, want %v", sums, want)
	}
	st, err := schemas.NewStatistics(s, sums)
	if err != nil {
		t.Fatal(err)
	}
	std := math.Sqrt(1.25/3 - .25)
	if mean, scale := st.Standardisation(0); math.Abs(mean-40) > 1e-10 ||
		math.Abs(1/scale-100*std) > 1e-10 {
		t.Errorf("age: mean %v, deviation %v; want 40, %v", mean, 1/scale, 100*std)
	}
	x, y := st.Matrix(rows)
	wantX := []float32{float32(-.5 / std), 1, 1, 0, 0, 1, 1, 0, 0, 0, 0, 0, 1, 0, 0, 1,
		float32(.5 / std), -1, 0, 0, 0, 0, 0, 1}
	if !slices.EqualFunc(x, wantX, func(a, b float32) bool { return math.Abs(float64(a-b)) < 1e-6 }) {
		t.Errorf("features %v, want %v", x, wantX)
	}
	if !slices.Equal(y, []float32{1, 0, 0}) {
		t.Errorf("labels %v", y)
	}
}

// TestStatisticsAddUp checks that the sums over parts add up to the sums over all rows, exactly and
// in any order.
func TestStatisticsAddUp(t *testing.T) {
	s, rows, regions, err := datatest.ShoppersCopy()
	if err != nil {
		t.Fatal(err)
	}
	parts := make([][]schemas.Row, 10)
	for i, r := range rows {
		parts[regions[i]] = append(parts[regions[i]], r)
	}
	total := make([]int64, s.StatLen())
	for _, p := range parts {
		for i, v := range schemas.Collect(s, p) {
			if v < 0 || v > int64(len(p))<<23 {
				t.Fatalf("sum %d is %d over %d rows", i, v, len(p))
			}
			total[i] += v
		}
	}
	slices.Reverse(rows)
	if !slices.Equal(total, schemas.Collect(s, rows)) {
		t.Error("sums over regions differ from sums over all rows")
	}
}

// TestStatisticsAgainstFloats compares with a two-pass floating-point computation. The tolerance
// comes from the quantisation grid: half a unit in the mean, and 1.5 units in the variance.
func TestStatisticsAgainstFloats(t *testing.T) {
	s, rows, _, err := datatest.ShoppersCopy()
	if err != nil {
		t.Fatal(err)
	}
	st, err := schemas.NewStatistics(s, schemas.Collect(s, rows))
	if err != nil {
		t.Fatal(err)
	}
	for k := range s.Columns {
		c := &s.Columns[k]
		if c.Kind != schemas.Numeric {
			continue
		}
		low, high := c.Min, c.Max
		if c.LongTail {
			low, high = math.Log1p(low), math.Log1p(high)
		}
		scaled := make([]float64, len(rows))
		mean, variance := 0.0, 0.0
		for i, r := range rows {
			scaled[i] = r[k]
			if c.LongTail {
				scaled[i] = math.Log1p(r[k])
			}
			scaled[i] = (scaled[i] - low) / (high - low)
			mean += scaled[i] / float64(len(rows))
		}
		for _, v := range scaled {
			variance += (v - mean) * (v - mean) / float64(len(rows))
		}
		shift, scale := st.Standardisation(k)
		gotMean, gotStd := (shift-low)/(high-low), 1/scale/(high-low)
		if math.Abs(gotMean-mean) > .5/schemas.StatGrid+1e-12 ||
			math.Abs(gotStd*gotStd-variance) > 1.5/schemas.StatGrid {
			t.Errorf("%s: mean %v, variance %v; want %v, %v",
				c.Name, gotMean, gotStd*gotStd, mean, variance)
		}
	}
}

// TestConstantColumn checks that a column with a single value is standardised to zero, and that a
// different value later does not become huge.
func TestConstantColumn(t *testing.T) {
	s := datatest.Visits(t)
	for _, age := range []float64{-10, 17.3, 90} {
		rows := slices.Repeat([]schemas.Row{{age, 0, 0, 0, 0, 0}}, 7)
		st, err := schemas.NewStatistics(s, schemas.Collect(s, rows))
		if err != nil {
			t.Fatal(err)
		}
		x := first(st.Matrix([]schemas.Row{rows[0], {50, 0, 0, 0, 0, 0}}))
		if math.Abs(float64(x[0])) > 1e-6 || math.Abs(float64(x[s.Features()])) > 1 {
			t.Errorf("constant %v: features %v and %v", age, x[0], x[s.Features()])
		}
	}
}

// TestTooWideRange checks that values that are tiny compared with the range keep their order, and
// that rounding errors do not make them huge.
func TestTooWideRange(t *testing.T) {
	s := datatest.Visits(t)
	s.Columns[0].Min, s.Columns[0].Max = 0, 1e6
	var rows []schemas.Row
	for i := range 101 {
		rows = append(rows, schemas.Row{float64(i), 0, 0, 0, 0, 0})
	}
	st, err := schemas.NewStatistics(s, schemas.Collect(s, rows))
	if err != nil {
		t.Fatal(err)
	}
	x := first(st.Matrix(rows))
	low, high := x[0], x[100*s.Features()]
	if low >= 0 || high <= 0 || high-low < .1 || high-low > 4 {
		t.Errorf("features from %v to %v", low, high)
	}
}

func TestNewStatisticsRefuses(t *testing.T) {
	s := datatest.Visits(t)
	good := schemas.Collect(s, []schemas.Row{{31, 12.5, 1, 1, 0, 0}, {-10, 0, 2, 0, 1, 1}})
	for _, c := range []struct {
		name  string
		index int
		value int64
		want  string
	}{
		{"no rows", 15, 0, "0 rows"},
		{"negative rows", 15, -1, "-1 rows"},
		{"rows overflow", 15, math.MaxInt64, "rows; expected 1 to"},
		{"labels", 16, 3, "3 positive labels are impossible for 2 rows"},
		{"negative", 2, -1, "column age: the sum at index 2 is -1"},
		{"count", 0, 3, "column age: the sum at index 0 is 3, which is impossible for 2 rows"},
		{"minimum", 0, 0, "column age: the count of values at the minimum is 1; expected at most 0"},
		{"sum", 2, schemas.StatGrid + 1, "column age: the sum 4194305 is too large for a column with only 1 values"},
		{"squares", 3, schemas.StatGrid, "column age: the sum of squares"},
		{"category", 8, 2, "column day: the category counts add up to 4, but there are only 2 rows"},
		{"boolean", 11, 0, "column member: the count of true values is 1; expected at most 0"},
	} {
		t.Run(c.name, func(t *testing.T) {
			sums := slices.Clone(good)
			sums[c.index] = c.value
			if _, err := schemas.NewStatistics(s,
				sums); err == nil || !strings.Contains(err.Error(), c.want) {
				t.Errorf("error %v, want %q", err, c.want)
			}
		})
	}
	if _, err := schemas.NewStatistics(s, good[1:]); err == nil ||
		!strings.Contains(err.Error(), "16 sums; expected 17") {
		t.Errorf("length: error %v", err)
	}
	st, err := schemas.NewStatistics(s, good)
	if err != nil {
		t.Fatal(err)
	}
	before := st.Encode()
	good[0] = 77
	if !bytes.Equal(st.Encode(), before) {
		t.Error("statistics share the caller's slice")
	}
}

// TestSynthetic checks that rows drawn from the statistics have the same moments. A standardised
// column has mean 0 and standard deviation 1. Truncating the normal distribution to the range
// changes this by about a tenth for the two rate columns that are not log-scaled.
func TestSynthetic(t *testing.T) {
	s, rows, _, err := datatest.ShoppersCopy()
	if err != nil {
		t.Fatal(err)
	}
	st, err := schemas.NewStatistics(s, schemas.Collect(s, rows))
	if err != nil {
		t.Fatal(err)
	}
	const n, seed = 20_000, 7
	x, width := st.Synthetic(n, seed), s.Features()
	if !slices.Equal(x, st.Synthetic(n, seed)) || slices.Equal(x, st.Synthetic(n, seed+1)) {
		t.Fatalf("seed %d does not decide the rows", seed)
	}
	real := first(st.Matrix(rows))
	for f := range width {
		wantMean, wantStd := moments(real, f, width)
		mean, std := moments(x, f, width)
		if math.Abs(mean-wantMean) > .15 || math.Abs(std-wantStd) > .2 {
			t.Errorf("seed %d: feature %d: mean %.3f, deviation %.3f; real %.3f, %.3f",
				seed, f, mean, std, wantMean, wantStd)
		}
	}
}

// TestSyntheticNeedsNoRows checks that synthetic rows depend only on the sums, even if another
// machine decodes the sums.
func TestSyntheticNeedsNoRows(t *testing.T) {
	s := datatest.Visits(t)
	st, err := schemas.NewStatistics(s, schemas.Collect(s,
		[]schemas.Row{{31, 12.5, 1, 1, 0, 0}, {-10, 0, 2, 0, 1, 1}, {5, 99, 0, 0, 1, 1}}))
	if err != nil {
		t.Fatal(err)
	}
	far, err := schemas.DecodeStatistics(datatest.Visits(t), st.Encode())
	if err != nil {
		t.Fatal(err)
	}
	if !slices.Equal(st.Synthetic(100, 3), far.Synthetic(100, 3)) {
		t.Error("decoded statistics draw other rows")
	}
	empty, err := schemas.NewStatistics(s, append(make([]int64, s.StatLen()-2), 1, 0))
	if err != nil {
		t.Fatal(err)
	}
	for i, v := range empty.Synthetic(10, 3) {
		if math.IsNaN(float64(v)) || math.IsInf(float64(v), 0) {
			t.Fatalf("value %d from columns without a value is %v", i, v)
		}
	}
}

func moments(x []float32, feature, width int) (mean, std float64) {
	n := float64(len(x) / width)
	squares := 0.0
	for i := feature; i < len(x); i += width {
		mean += float64(x[i]) / n
		squares += float64(x[i]) * float64(x[i]) / n
	}
	return mean, math.Sqrt(max(squares-mean*mean, 0))
}

func FuzzDecodeStatistics(f *testing.F) {
	s := datatest.Visits(f)
	st, err := schemas.NewStatistics(s,
		schemas.Collect(s, []schemas.Row{{31, 12.5, 1, 1, 0, 0}, {-10, 0, 2, 0, 1, 1}}))
	if err != nil {
		f.Fatal(err)
	}
	good := st.Encode()
	f.Add(good)
	f.Add(good[:len(good)-1])
	f.Add(append(slices.Clone(good), 0))
	f.Add([]byte{2, 0})
	f.Fuzz(func(t *testing.T, b []byte) {
		st, err := schemas.DecodeStatistics(s, b)
		if err != nil {
			return
		}
		if !bytes.Equal(st.Encode(), b) {
			t.Fatalf("%x became %x", b, st.Encode())
		}
		x := append(st.Synthetic(4, 1), first(st.Matrix([]schemas.Row{{31, 12.5, 1, 1, 0, 0}}))...)
		for i, v := range x {
			if math.IsNaN(float64(v)) || math.IsInf(float64(v), 0) {
				t.Fatalf("value %d is %v", i, v)
			}
		}
	})
}
