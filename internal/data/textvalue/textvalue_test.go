package textvalue

import (
	"math"
	"strings"
	"testing"
)

func TestTextsComeBack(t *testing.T) {
	values, long := make([]float64, Values), "a"+strings.Repeat("包", MaxBytes)
	for text, want := range map[string]string{"x": "x", "Où est\x00 mon 📦?": "Où est\x00 mon 📦?",
		long: long[:MaxBytes-2]} {
		PutText(values, text)
		if got := TextOf(values); got != want || !IsValid(values, 0) ||
			IsFull(got) != (text != want) {
			t.Errorf("%.20q comes back as %.20q, with %d bytes", text, got, len(got))
		}
	}
	PutText(values, "")
	if FormOf(values) != Missing || math.Signbit(values[0]) {
		t.Errorf("an empty text begins with %v", values[0])
	}
}

func TestDamagedTextsAreInvalid(t *testing.T) {
	for _, start := range [][]float64{{-1.5, 97}, {-1, 256}, {-1, 255}, {-1, 97, 1}, {-1, -97},
		{-MaxBytes - 1}, {math.Inf(-1)}, {-2, math.NaN()}, {vectorTag, 1}} {
		values := make([]float64, Values)
		copy(values, start)
		if IsValid(values, 0) {
			t.Errorf("%v is valid", start)
		}
	}
}

func TestVectorsKeepTheirDirection(t *testing.T) {
	vector, values := []float32{3, -4, 0, 0, 0, 0, 12}, make([]float64, Values)
	PutVector(values, Round(vector))
	got := make([]float32, len(vector))
	VectorOf(values, got, 13)
	for i := range got {
		if math.Abs(float64(got[i]-vector[i])) > .05 || !IsValid(values, len(vector)) {
			t.Fatalf("%v comes back as %v", vector, got)
		}
	}
	PutVector(values, Round([]float32{1, float32(math.NaN())}))
	VectorOf(values, got[:2], 1)
	if got[0] != 0 || got[1] != 0 {
		t.Errorf("a vector with NaN comes back as %v", got[:2])
	}
}
