package schemas

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"
)

// tailStatistics returns the statistics of one numeric column, and its sorted values.
func tailStatistics(t *testing.T, n int, draw func(*rand.Rand) float64) (*Statistics, []Row) {
	rng, rows := rand.New(rand.NewPCG(1, 2)), make([]Row, n)
	for i := range rows {
		rows[i] = Row{draw(rng), 0}
	}
	slices.SortFunc(rows, slices.Compare)
	s := viewOf(t, InputsTailBins, Column{Name: "x", Kind: Numeric, Min: -1e9, Max: 1e9})
	return statisticsOf(t, s, rows), rows
}

func TestOuterBinsSeparateBothTails(t *testing.T) {
	for name, draw := range map[string]func(*rand.Rand) float64{
		"normal":   (*rand.Rand).NormFloat64,
		"amounts":  func(r *rand.Rand) float64 { return math.Exp(4 + 2*r.NormFloat64()) },
		"negative": func(r *rand.Rand) float64 { return -100 * r.ExpFloat64() },
	} {
		stats, rows := tailStatistics(t, 40_000, draw)
		bins, _ := stats.Matrix(rows)
		var lower, upper []int // the rows beyond the inner edge of each outer bin
		for k := range outerBins {
			below, _ := slices.BinarySearch(bins, float32(k+2))
			inside, _ := slices.BinarySearch(bins, float32(maxBins-k))
			lower, upper = append(lower, below), append(upper, len(rows)-inside)
		}
		for _, want := range []int{20, 39, 78} {
			near := func(n int) bool { return 3*n > 2*want && 4*n < 7*want }
			if !slices.ContainsFunc(lower, near) || !slices.ContainsFunc(upper, near) {
				t.Errorf("%s: tails of %v and %v rows, want about %d", name, lower, upper, want)
			}
		}
	}
}

// Values a factor of 4 apart share counters, so the histogram suggests values that do not exist.
func TestTailThresholdsHaveTenRowsBeyondThem(t *testing.T) {
	added := 0
	for name, draw := range map[string]func(*rand.Rand) float64{
		"uniform": func(r *rand.Rand) float64 { return 180*r.Float64() - 90 },
		"capped":  func(r *rand.Rand) float64 { return min(100*r.ExpFloat64(), 580.5) },
		"normal":  (*rand.Rand).NormFloat64,
	} {
		for _, n := range []int{300, 6000, 21_000} {
			stats, rows := tailStatistics(t, n, draw)
			s, sums := stats.schema, Collect(stats.schema, rows)
			atoms := s.Columns[0].atomsOf(s.view, sums[len(sums)-histogramLen:], int64(n))
			quantiles := binsOf(atoms, maxBins-2*tailThresholds).Edges
			for _, edge := range PiecesOf(stats, 0).Edges {
				if slices.Contains(quantiles, edge) {
					continue
				}
				added++
				if x := float64(edge); rows[9][0] >= x || rows[n-10][0] < x {
					t.Errorf("%s, %d rows: fewer than ten lie beyond %v", name, n, edge)
				}
			}
		}
	}
	if added == 0 {
		t.Error("no column has a tail threshold")
	}
}

func TestTailThresholdsAreRounded(t *testing.T) {
	for _, c := range [][3]float32{{601.37, 623.91, 608}, {512, 600, 512}, {-1, 3, 0}, {7, 7, 7}} {
		if got := roundest(c[0], c[1]); got != c[2] {
			t.Errorf("%v to %v: got %v, want %v", c[0], c[1], got, c[2])
		}
	}
}

func TestFewValuesSkipBinNumbers(t *testing.T) {
	stats, rows := tailStatistics(t, 200, func(r *rand.Rand) float64 { return float64(r.IntN(12)) })
	bins, _ := stats.Matrix(rows)
	want := []float32{1, 2, 3, 4, 5, 6, 7, 251, 252, 253, 254, 255}
	if got := slices.Compact(bins); !slices.Equal(got, want) {
		t.Errorf("bins %v", got)
	}
	for value, bin := range want {
		if got, _ := slices.BinarySearch(BinStarts(stats, 0), float32(value)+.5); got != int(bin) {
			t.Errorf("exports put %d in bin %d, want %v", value, got, bin)
		}
	}
}
