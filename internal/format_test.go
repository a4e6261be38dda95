package internal_test

import (
	"testing"

	"choir.example/internal/present/format"
)

func TestBytes(t *testing.T) {
	for n, want := range map[int64]string{0: "0 B", 999: "999 B", 1000: "1.00 kB", 9994: "9.99 kB",
		9996: "10.0 kB", 99_949: "99.9 kB", 99_951: "100 kB", 999_499: "999 kB", 999_500: "1.00 MB",
		48_000_000: "48.0 MB", 1 << 30: "1.07 GB", 5e15: "5000 TB"} {
		if got := format.Bytes(n); got != want {
			t.Errorf("Bytes(%d) = %q, want %q", n, got, want)
		}
	}
}

func TestCount(t *testing.T) {
	for n, want := range map[int]string{0: "0 nodes", 1: "1 node", 11: "11 nodes"} {
		if got := format.Count(n, "node"); got != want {
			t.Errorf("Count(%d) = %q, want %q", n, got, want)
		}
	}
}

func TestThousands(t *testing.T) {
	for digits, want := range map[string]string{"0": "0", "999": "999", "-999": "-999",
		"1000": "1,000", "-1234567": "-1,234,567"} {
		if got := format.Thousands(digits, ","); got != want {
			t.Errorf("Thousands(%s) = %q, want %q", digits, got, want)
		}
	}
}
