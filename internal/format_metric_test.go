package internal_test

import (
	"math"
	"testing"

	"choir.example/internal/present/format"
)

func TestMetric(t *testing.T) {
	for _, c := range []struct {
		v             float64
		plain, signed string
	}{
		{0.8216, "0.822", "+0.822"},
		{-0.25, "-0.250", "-0.250"},
		{1, "1.000", "+1.000"},
		{0, "0.000", "0.000"},
		{math.Copysign(0, -1), "0.000", "0.000"},
		{0.01, "0.010", "+0.010"},
		{0.00996, "0.010", "+0.010"},
		{0.00694, "0.0069", "+0.0069"},
		{0.001, "0.0010", "+0.0010"},
		{-0.00042, "-0.00042", "-0.00042"},
		{0.000001, "0.0000010", "+0.0000010"},
		{3e-17, "3.0e-17", "+3.0e-17"},
		{14.1234, "14.123", "+14.123"},
		{99.9999, "100.0", "+100.0"},
		{999.99, "1000", "+1000"},
		{12345.678, "12346", "+12346"},
		{2.5e30, "2.5e+30", "+2.5e+30"},
		{math.Inf(1), "+Inf", "+Inf"},
		{math.NaN(), "NaN", "NaN"},
	} {
		if plain, signed := format.Metric(c.v), format.SignedMetric(c.v); plain != c.plain ||
			signed != c.signed {
			t.Errorf("%v: got %s and %s, want %s and %s", c.v, plain, signed, c.plain, c.signed)
		}
	}
}

func TestMetricPair(t *testing.T) {
	for _, c := range []struct {
		a, b float64
		want string
	}{
		{0.8, 0.55, "0.800 0.550"},
		{0.5, 0.5, "0.500 0.500"},
		{0.8216, 0.8224, "0.8216 0.8224"},
		{0.989999, 0.99, "0.989999 0.990000"},
		{12345.6, 12345.9, "12345.6 12345.9"},
		{99.9994, 100.04, "99.999 100.0"},
		{0.3, math.Nextafter(0.3, 1), "0.29999999999999999 0.30000000000000004"},
		{math.NaN(), math.NaN(), "NaN NaN"},
	} {
		if a, b := format.MetricPair(c.a, c.b); a+" "+b != c.want {
			t.Errorf("%v and %v: got %s %s, want %s", c.a, c.b, a, b, c.want)
		}
	}
}
