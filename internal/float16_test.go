package internal_test

import (
	"math"
	"testing"

	"choir.example/internal/encoding/float16"
)

func TestKnownNumbers(t *testing.T) {
	for h, want := range map[uint16]float64{0x3c00: 1, 0xc100: -2.5, 1: 0x1p-24, 0x7bff: 65504,
		0xfc00: math.Inf(-1)} {
		if float16.Decode(h) != want {
			t.Errorf("%x is %v, want %v", h, float16.Decode(h), want)
		}
	}
	if v := float16.Decode(0x7e00); !math.IsNaN(v) {
		t.Errorf("7e00 is %v, want NaN", v)
	}
}

func TestFiniteNumbersComeBack(t *testing.T) {
	for h := range uint16(math.MaxUint16) {
		if v := float32(float16.Decode(h)); v-v == 0 && (float16.Encode(v) != h || float16.Encode(v*.9999) != h) {
			t.Fatalf("%x comes back as %x", h, float16.Encode(v))
		}
	}
}
