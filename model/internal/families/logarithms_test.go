package families

import (
	"math"
	"slices"
	"testing"
)

// Each result equals that of math.Log, or is an adjacent float32.
func TestLogarithms(t *testing.T) {
	values := []float32{1, math.MaxFloat32, float32(math.Inf(1)), float32(math.Inf(-1))}
	for bits := uint64(0); bits < 1<<32; bits += 40_009 { // includes zero, negative numbers and NaN
		values = append(values, math.Float32frombits(uint32(bits)))
	}
	got := slices.Clone(values)
	logInPlace(got)
	for i, v := range values {
		want := float32(math.Log(float64(max(v, minProbability))))
		if math.Nextafter32(got[i], want) != want && (got[i] == got[i] || want == want) {
			t.Fatalf("log %v = %v, want %v", v, got[i], want)
		}
	}
}
