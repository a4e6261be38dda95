package schemas

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"choir.example/internal/testutil/tier"
)

// shapes lists distributions that a uniform grid over the column's range cannot resolve.
var shapes = []struct {
	name     string
	min, max float64
	draw     func(r *rand.Rand) float64
}{
	{"amounts", 0, 1e9, func(r *rand.Rand) float64 { return math.Exp(4 + 2*r.NormFloat64()) }},
	{"balances", -1e7, 1e7, func(r *rand.Rand) float64 { return 300 + 900*r.NormFloat64() }},
	{"latitudes", -90, 90, func(r *rand.Rand) float64 { return 40.75 + .03*r.NormFloat64() }},
	{"longitudes with zeros", -180, 180, func(r *rand.Rand) float64 {
		return sometimes(r, .1, 0, -73.95+.03*r.NormFloat64())
	}},
	{"shares with an outlier", 0, 1e30, func(r *rand.Rand) float64 {
		return sometimes(r, .001, 1e30, r.Float64())
	}},
	{"heights with a code", -9999, 9999, func(r *rand.Rand) float64 {
		return sometimes(r, .3, -9999, 1.7+.1*r.NormFloat64())
	}},
	{"prices with a favourite", 0, 1e4, func(r *rand.Rand) float64 {
		return sometimes(r, .3, 9.99, math.Round(100*math.Exp(3+r.NormFloat64()))/100)
	}},
	{"seconds of years", 0, 4e9, func(r *rand.Rand) float64 { return 1.6e9 + float64(r.IntN(1e8)) }},
	{"seconds of an hour", 1.7e9, 1.7e9 + 3600, func(r *rand.Rand) float64 {
		return 1.7e9 + float64(r.IntN(3600))
	}},
	{"tiny", 0, 1, func(r *rand.Rand) float64 { return 1e-12 * r.ExpFloat64() }},
}

func sometimes(r *rand.Rand, share, this, other float64) float64 {
	if r.Float64() < share {
		return this
	}
	return other
}

func viewOf(t testing.TB, inputs string, columns ...Column) *Schema {
	t.Helper()
	s := &Schema{Name: "test", Unit: "row", Label: "y",
		Columns: append(columns, Column{Name: "y", Kind: Category, Categories: []string{"a", "b", "c"}})}
	if err := s.Validate(); err != nil {
		t.Fatal(err)
	}
	s, err := s.WithInputs(inputs)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// statisticsOf returns the rows' statistics as a node would read them from a model file.
func statisticsOf(t testing.TB, s *Schema, rows []Row) *Statistics {
	t.Helper()
	made, err := NewStatistics(s, Collect(s, rows))
	if err != nil {
		t.Fatal(err)
	}
	stored, err := ParseSchema(s.Encode())
	if err != nil {
		t.Fatal(err)
	}
	read, err := DecodeStatistics(stored, made.Encode())
	if err != nil {
		t.Fatal(err)
	}
	want, _ := made.Matrix(rows)
	if got, _ := read.Matrix(rows); !slices.Equal(got, want) {
		t.Fatal("decoded statistics give other features")
	}
	return read
}

func drawn(n int, draw func(*rand.Rand) float64) (rows []Row) {
	r := rand.New(rand.NewPCG(1, 2))
	for range n {
		rows = append(rows, Row{draw(r), 0})
	}
	return rows
}

func TestBinsAreQuantiles(t *testing.T) {
	tier.Long.Require(t)
	for _, c := range shapes {
		rows := drawn(20_000, c.draw)
		slices.SortFunc(rows, slices.Compare)
		s := viewOf(t, InputsBins, Column{Name: "x", Kind: Numeric, Min: c.min, Max: c.max})
		x, _ := statisticsOf(t, s, rows).Matrix(rows)
		if !slices.IsSorted(x) || x[0] < 1 || x[len(x)-1] > maxBins {
			t.Errorf("%s: bins from %v to %v, or out of order", c.name, x[0], x[len(x)-1])
		}
		counts, fullest := map[float32]int{}, 0
		for i, bin := range x {
			if i == 0 || rows[i][0] != rows[i-1][0] { // equal values cannot be told apart
				counts[bin]++
				fullest = max(fullest, counts[bin])
			}
		}
		if len(counts) < 200 || fullest > len(rows)/50 {
			t.Errorf("%s: %d bins, the fullest with %d values", c.name, len(counts), fullest)
		}
	}
}

func TestFewValuesHaveBinsOfTheirOwn(t *testing.T) {
	for name, draw := range map[string]func(*rand.Rand) float64{
		"counts": func(r *rand.Rand) float64 { return math.Floor(10 * r.ExpFloat64()) },
		"years": func(r *rand.Rand) float64 {
			return sometimes(r, .01, 0, float64(1950+r.IntN(110)))
		},
		"stars":  func(r *rand.Rand) float64 { return float64(r.IntN(21)-10) / 2 },
		"prices": func(r *rand.Rand) float64 { return float64(5*r.IntN(30)) + 4.99 },
	} {
		rows := drawn(5000, draw)
		s := viewOf(t, InputsBins, Column{Name: "x", Kind: Numeric, Min: -1e6, Max: 1e6})
		x, _ := statisticsOf(t, s, rows).Matrix(rows)
		values := map[float32]float64{}
		for i, bin := range x {
			if other, ok := values[bin]; ok && other != rows[i][0] {
				t.Fatalf("%s: %v and %v share bin %v", name, other, rows[i][0], bin)
			}
			values[bin] = rows[i][0]
		}
	}
}

// Each ramp covers about a sixteenth of the rows. Ramps are centred only on average, because a
// frequent value that shares its counts with other cells makes the estimate worse for some ramps.
func TestRampsLieBetweenQuantiles(t *testing.T) {
	for _, c := range shapes {
		rows := drawn(5000, c.draw)
		s := viewOf(t, InputsPiecewise, Column{Name: "x", Kind: Numeric, Min: c.min, Max: c.max})
		stats := statisticsOf(t, s, rows)
		x, _ := stats.Matrix(rows)
		made := stats.Synthetic(len(rows), 1)
		off, madeOff := 0.0, 0.0
		for k := range maxRamps {
			mean, madeMean, distinct := 0.0, 0.0, map[float32]bool{}
			for i := k; i < len(x); i += s.Features() {
				mean += float64(x[i]) / float64(len(rows))
				madeMean += float64(made[i]) / float64(len(rows))
				distinct[x[i]] = true
			}
			off, madeOff = off+math.Abs(mean)/maxRamps, madeOff+math.Abs(madeMean)/maxRamps
			if len(distinct) > len(rows)/8 {
				t.Errorf("%s: ramp %d has %d values", c.name, k, len(distinct))
			}
		}
		if off > .05 || madeOff > .05 {
			t.Errorf("%s: ramps have means of %.3f, synthetic ones of %.3f", c.name, off, madeOff)
		}
	}
}

// mixed returns a schema and rows with one column of each kind that a view transforms, and an id
// column among them.
func mixed(t testing.TB, inputs string) (*Schema, []Row) {
	nan := math.NaN()
	return viewOf(t, inputs, Column{Name: "n", Kind: Numeric, Max: 100},
			Column{Name: "id", Kind: ID, Min: 1, Max: 9}, Column{Name: "b", Kind: Boolean},
			Column{Name: "c", Kind: Category, Categories: []string{"p", "q"}}),
		[]Row{{0, 7, 0, 1, 0}, {10, 8, 1, 0, 2}, {10, 8, 1, 0, 2}, {30, 9, 1, 1, 2},
			{nan, nan, nan, nan, 0}}
}

func TestInputsByHand(t *testing.T) {
	s, rows := mixed(t, InputsBins)
	stats := statisticsOf(t, s, rows)
	x, _ := stats.Matrix(rows)
	want := []float32{1, 7, 1, 2, 2, 8, 2, 1, 2, 8, 2, 1, 3, 9, 2, 2, 0, 0, 0, 0}
	if !slices.Equal(x, want) {
		t.Errorf("bins %v, want %v", x, want)
	}
	if got := s.Bins(); !slices.Equal(got, []Bin{{255, true}, {}, {2, false}, {2, false}}) {
		t.Errorf("Bins is %v", got)
	}
	if got := stats.LabelShares(); !slices.Equal(got, []float64{.4, 0, .6}) || stats.Rows() != 5 {
		t.Errorf("shares %v of %d rows", got, stats.Rows())
	}

	// The ramp from 0 to 10 is 1 in three of the four rows, and the ramp from 10 to 30 is 1 in one
	// row.
	s, rows = mixed(t, InputsPiecewise)
	x, _ = statisticsOf(t, s, rows).Matrix([]Row{{20, 7, 0, 1, 0}, rows[4]})
	unused := make([]float32, maxRamps-2)
	want = slices.Concat([]float32{.25, .25}, unused, []float32{0, 7, 1, 0, 0, 1},
		[]float32{0, 0}, unused, []float32{1, 0, 0, 0, 0, 0})
	if !slices.Equal(x, want) || len(s.FeatureColumns()) != len(want)/2 {
		t.Errorf("ramps %v, want %v", x, want)
	}
	// No training row had a missing value, so its weights are untrained and it is treated as the
	// average value.
	if x, _ = statisticsOf(t, s, rows[:4]).Matrix(rows[4:]); slices.Max(x) != 0 {
		t.Errorf("a value that was never missing gives %v", x)
	}
}

// Released models contain these bytes, so every processor must produce the same ones. The rows are
// generated with bit shifts to avoid functions that processors round differently.
func TestStatisticsHaveTheSameBits(t *testing.T) {
	rows := drawn(3000, func(r *rand.Rand) float64 {
		return float64(r.IntN(1e6)>>r.IntN(12)-99) / 100
	})
	digests := map[string]string{InputsPiecewise: "b41e196229b67df4", InputsBins: "22de003213c21613"}
	for inputs, want := range digests {
		s := viewOf(t, inputs, Column{Name: "x", Kind: Numeric, Min: -1, Max: 1e4})
		if got := fmt.Sprintf("%.8x", sha256.Sum256(statisticsOf(t, s, rows).Encode())); got != want {
			t.Errorf("%s: digest %s, want %s", inputs, got, want)
		}
	}
}

func TestViewKeepsTheSchema(t *testing.T) {
	plain, rows := mixed(t, "")
	for _, inputs := range []string{InputsPiecewise, InputsBins} {
		view, _ := mixed(t, inputs)
		back, err := view.WithInputs(InputsStandard)
		if err != nil || view.Digest() != plain.Digest() || !view.Covers(plain) ||
			!bytes.Equal(statisticsOf(t, back, rows).Encode(), statisticsOf(t, plain, rows).Encode()) {
			t.Errorf("%s changes the schema: %v", inputs, err)
		}
	}
	if b := statisticsOf(t, plain, rows).Encode(); b[0] != 1 {
		t.Errorf("standard statistics have version %d", b[0])
	}
}

func TestWideTablesHaveFewerRamps(t *testing.T) {
	for numbers, want := range map[int]int{128: 17, 300: 7, MaxColumns - 1: 3} {
		var columns []Column
		for i := range numbers {
			columns = append(columns, Column{Name: strings.Repeat("x", i%64+1) + string(rune('0'+i/64)),
				Kind: Numeric, Max: 1})
		}
		if got := viewOf(t, InputsPiecewise, columns...).Features(); got != numbers*want {
			t.Errorf("%d numbers have %d features, want %d each", numbers, got, want)
		}
	}
}

func TestLyingSumsAreRefused(t *testing.T) {
	s, rows := mixed(t, InputsPiecewise)
	sums := Collect(s, append(rows, Row{2.5, 1, 1, 1, 1}))
	for i := s.standardLen(); i < len(sums); i++ {
		for _, lie := range []int64{-1, 1, math.MaxInt64} {
			sums[i] += lie
			if _, err := NewStatistics(s, sums); err == nil {
				t.Fatalf("sum %d may be off by %d", i, lie)
			}
			sums[i] -= lie
		}
	}
}

// For any numbers, the sums do not depend on how the rows are split, and the model inputs stay
// small. A Byzantine node may also count out-of-range values and NaNs.
func FuzzHistograms(f *testing.F) {
	f.Add([]byte("some bytes that are numbers, more or less"), 0.0, 1e300, uint8(3))
	f.Add([]byte{0, 0, 0, 0x80, 1, 0, 0, 0, 2, 0, 0, 0x80, 0xff, 0xff, 0xff, 0x7f, 0, 0, 0x80, 0xff},
		-1e39, 1e39, uint8(2))
	f.Add([]byte{1, 0, 0, 0x4e, 9, 0, 0, 0x4e, 0xff, 0xff, 0xff, 0xff},
		536870900.0, 536880000.0, uint8(1))
	f.Fuzz(func(t *testing.T, b []byte, low, high float64, cut uint8) {
		c := Column{Name: "x", Kind: Numeric, Min: low, Max: high}
		if c.validate() != nil || len(b) < 4 {
			return
		}
		var rows []Row
		lies := make([]int64, histogramLen)
		for ; len(b) >= 4; b = b[4:] {
			x := math.Float32frombits(uint32(b[0]) | uint32(b[1])<<8 | uint32(b[2])<<16 | uint32(b[3])<<24)
			rows = append(rows, Row{min(max(float64(x), low), high), 0})
			if x == x {
				view{}.countIn(lies, x*float32(math.Inf(1)))
			}
		}
		for _, inputs := range []string{InputsPiecewise, InputsBins} {
			s, at := viewOf(t, inputs, c), int(cut)%len(rows)
			sums := Collect(s, rows[at:])
			for i, n := range Collect(s, rows[:at]) {
				sums[i] += n
			}
			if !slices.Equal(sums, Collect(s, rows)) {
				t.Fatal("the sums depend on the split")
			}
			checkSmall(t, statisticsOf(t, s, rows), rows)
			copy(sums[len(sums)-histogramLen:], lies)
			lied, err := NewStatistics(s, sums)
			if err == nil {
				lied, err = DecodeStatistics(s, lied.Encode())
			}
			if err != nil {
				t.Fatal(err)
			}
			checkSmall(t, lied, rows)
		}
	})
}

func checkSmall(t *testing.T, stats *Statistics, rows []Row) {
	t.Helper()
	limit := float32(2 * outerHeight)
	if stats.schema.view.bins > 0 {
		limit = maxBins
	}
	x, _ := stats.Matrix(rows)
	for _, v := range append(x, stats.Synthetic(20, 1)...) {
		if !(v >= -limit && v <= limit) {
			t.Fatalf("%s has an input of %v", stats.schema.Inputs(), v)
		}
	}
}

func FuzzDecodePieces(f *testing.F) {
	s, rows := mixed(f, "")
	for _, inputs := range []string{InputsPiecewise, InputsBins} {
		view, _ := mixed(f, inputs)
		b := statisticsOf(f, view, rows).Encode()
		f.Add(b)
		f.Add(b[:len(b)-1])
		f.Add(append(b, 0))
	}
	for _, row := range rows {
		row[1] = 1 // ids are not scaled, so keep them small
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		stats, err := DecodeStatistics(s, b)
		if err != nil || stats.schema.Inputs() == InputsStandard {
			return
		}
		if !bytes.Equal(stats.Encode(), b) {
			t.Fatal("two encodings of the same statistics")
		}
		x, _ := stats.Matrix(rows)
		for _, v := range append(x, stats.Synthetic(20, 1)...) {
			if !(v >= -maxBins && v <= maxBins) {
				t.Fatalf("an input of %v", v)
			}
		}
	})
}
