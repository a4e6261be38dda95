package transport

import "testing"

func TestParseBandwidth(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]float64{"256kbit": 32e3, "2 Mbit/s": 250e3, "1.5MB/s": 1.5e6,
		"64Kbps": 8e3, "256": 0, "1Mb": 0, "-1Mbit": 0, "8kbit": 0, "kbit": 0, "1.2.3kB": 0, "é": 0} {
		if got, err := ParseBandwidth(text); got != want || (err == nil) != (want > 0) {
			t.Errorf("%q: %v, %v", text, got, err)
		}
	}
}
