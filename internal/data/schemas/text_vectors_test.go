package schemas

import (
	"math"
	"slices"
	"testing"

	"choir.example/internal/data/textvalue"
)

// rowsWithVectors returns a row for each unit vector; nil means a missing text.
func rowsWithVectors(s *Schema, vectors ...[]float32) (rows []Row) {
	for _, v := range vectors {
		row := make(Row, s.Values())
		if v != nil {
			textvalue.PutVector(row[:len(row)-1], textvalue.Round(v))
		}
		rows = append(rows, row)
	}
	return rows
}

func TestExactStatisticsSayNothingOfVectors(t *testing.T) {
	s := questions(t, jobQuestion)
	rows := rowsWithVectors(s, []float32{.6, .8}, []float32{1, 0})
	got, want := Collect(s, rows), Collect(s, rowsWithVectors(s, nil, nil))
	if !slices.Equal(got, want) {
		t.Errorf("the sums are %v, and without texts %v", got, want)
	}
	if x := featuresOfRow(t, s, rows[1]); !near(x, vectorGain, 0) {
		t.Errorf("the features are %v, want the vector as it is", x)
	}
}

func TestBoundedStatisticsCentreVectors(t *testing.T) {
	s := questions(t, jobQuestion)
	// The mean is (0.6, 0), so the centred vectors are (0, ±0.8). The missing text must not pull
	// the mean towards 0.
	rows := rowsWithVectors(s, []float32{.6, .8}, []float32{.6, -.8}, nil)
	stats, err := NoisedStatistics(s, CollectBounded(s, rows, nil).Sums, 3)
	if err == nil {
		stats, err = DecodeStatistics(s, stats.Encode())
	}
	if err != nil {
		t.Fatal(err)
	}
	if x, _ := stats.Matrix(rows); !near(x, 0, vectorGain, 0, -vectorGain, 0, 0) {
		t.Errorf("the features are %v", x)
	}
}

func TestAUnitMovesTheSumOfVectorsWithinItsBound(t *testing.T) {
	s := questions(t, jobQuestion)
	rows := rowsWithVectors(s, []float32{.6, .8}, []float32{.6, .8}, []float32{.6, .8})
	b, squares := CollectBounded(s, rows, [][]int32{{0, 1, 2}}), 0.
	for _, at := range b.Moments.Places {
		squares += float64(b.Sums[at] * b.Sums[at])
	}
	share := math.Sqrt(squares) / b.Moments.Norm
	if share > 1 || share < .99 {
		t.Errorf("a user moves the noised sums by %v of their bound", share)
	}
}

func TestAnyNoiseLeavesAValidCentre(t *testing.T) {
	s := questions(t, jobQuestion)
	for _, noise := range []int64{-1 << 40, -boundedGrid, boundedGrid, 1 << 40} {
		if _, err := NoisedStatistics(s, slices.Repeat([]int64{noise}, s.StatLen()), 1); err != nil {
			t.Error(err)
		}
	}
}

func near(x []float32, want ...float32) bool {
	return slices.EqualFunc(x, want, func(a, b float32) bool { return a-b < .02 && b-a < .02 })
}
