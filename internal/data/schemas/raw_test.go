package schemas

import (
	"fmt"
	"math"
	"slices"
	"testing"
)

func rawStatistics(t *testing.T, inputs string) (*Statistics, []Row) {
	t.Helper()
	s, err := (&Schema{Name: "s", Unit: "row", Label: "y", Columns: []Column{
		{Name: "price", Kind: Numeric, Min: -64, Max: 192}, {Name: "y", Kind: Boolean},
		{Name: "day", Kind: Category, Categories: []string{"Mon", "Tue", "Wed"}},
		{Name: "new", Kind: Boolean}, {Name: "user", Kind: ID, Min: 1, Max: 9},
	}}).WithInputs(inputs)
	if err != nil {
		t.Fatal(err)
	}
	nan := math.NaN()
	rows := []Row{{10, 0, 2, 1, 7}, {20, 1, 2, 0, 8}, {60, 1, 0, 1, 9}, {nan, 0, nan, nan, nan}}
	made, err := NewStatistics(s, Collect(s, rows))
	if err != nil {
		t.Fatal(err)
	}
	read, err := DecodeStatistics(s, made.Encode())
	if err != nil || read.Schema().Inputs() != inputs {
		t.Fatalf("the encoding does not keep %s: %v", inputs, err)
	}
	return read, rows
}

func TestRawInputs(t *testing.T) {
	for inputs, want := range map[string]string{
		InputsRaw:    "[10 2 1 7 20 2 0 8 60 0 1 9 30 2 0 0]",
		InputsRawNaN: "[10 2 1 7 20 2 0 8 60 0 1 9 NaN NaN NaN 0]",
	} {
		statistics, rows := rawStatistics(t, inputs)
		if x, _ := statistics.Matrix(rows); fmt.Sprint(x) != want {
			t.Errorf("%s: features %v, want %s", inputs, x, want)
		}
		if x := StandIns(statistics); !slices.Equal(x, []float32{30, 2, 0, 0}) {
			t.Errorf("%s: stand-ins %v", inputs, x)
		}
		if standard, _ := rawStatistics(t, InputsStandard); !slices.Equal(standard.sums,
			statistics.sums) {
			t.Errorf("%s has other sums than standard inputs", inputs)
		}
	}
}

func TestRawSyntheticRows(t *testing.T) {
	const n = 4000
	statistics, _ := rawStatistics(t, InputsRawNaN)
	var missing, prices float64
	days := map[float32]float64{}
	for row := range slices.Chunk(statistics.Synthetic(n, 1), 4) {
		if math.IsNaN(float64(row[0])) {
			missing++
		} else {
			prices += float64(row[0])
		}
		days[row[1]]++
	}
	if mean := prices / (n - missing); math.Abs(mean-30) > 2 || math.Abs(missing/n-.25) > .03 {
		t.Errorf("mean %v with %v missing, want 30 with a quarter", mean, missing)
	}
	if days[1] != 0 || math.Abs(days[0]/n-.25) > .03 || math.Abs(days[2]/n-.5) > .03 {
		t.Errorf("days %v, %v, %v, want a quarter, none and half", days[0], days[1], days[2])
	}
}
