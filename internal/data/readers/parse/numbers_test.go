package parse

import (
	"math"
	"math/rand/v2"
	"strconv"
	"testing"
)

// Short numbers use a faster parser, which must give the same bits as strconv and fall back to
// strconv for all other numbers.
func TestShortNumbers(t *testing.T) {
	for _, text := range []string{"", ".", "-1", "+1", "1e3", "1.2.3", "1,5", "0x1", "1_000", "NaN",
		" 1", "1234567890123456", "0.1234567890123456"} {
		if x, ok := parseShortNumber(text); ok {
			t.Errorf("%q is read as %v", text, x)
		}
	}
	rng := rand.New(rand.NewPCG(1, 2))
	for range 200_000 {
		text := strconv.FormatInt(rng.Int64N(int64(tens[1+rng.IntN(15)])), 10)
		at := rng.IntN(len(text) + 1)
		if rng.IntN(4) > 0 {
			text = text[:at] + "." + text[at:]
		}
		want, err := strconv.ParseFloat(text, 64)
		if x, ok := parseShortNumber(text); err != nil || !ok || x != want {
			t.Fatalf("%q is read as %v, want %v (%v)", text, x, want, err)
		}
	}
}

func TestPlainValues(t *testing.T) {
	for _, text := range []string{"", "-", "--1", "5.", "-.", "+1", "1e3", "1-1", "1234567890123456",
		"1234567890123456.5"} {
		if x := plainValue(text); !math.IsNaN(x) {
			t.Errorf("%q is read as %v", text, x)
		}
	}
	for _, text := range []string{"0", "-0", "-0.0", "-.5", "-12.25", "999999999999999",
		"-0.30000000000000004", "123456789012345.67"} {
		want, _ := strconv.ParseFloat(text, 64)
		if x := plainValue(text); math.Float64bits(x) != math.Float64bits(want) {
			t.Errorf("%q is read as %v", text, x)
		}
	}
}
