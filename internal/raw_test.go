package internal_test

import (
	"testing"

	"choir.example/internal/encoding/raw"
)

func TestIsZeroFindsEveryValue(t *testing.T) {
	for n := range 100 {
		x := make([]int32, n)
		if !raw.IsZero(x) {
			t.Fatalf("%d zeros are not zero", n)
		}
		for i := range x {
			x[i] = 1 << (i % 32)
			if raw.IsZero(x) {
				t.Fatalf("missed value %d of %d", i, n)
			}
			x[i] = 0
		}
	}
}
