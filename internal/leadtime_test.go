package internal_test

import (
	"testing"

	"choir.example/internal/present/leadtime"
)

func TestOnlyMonthlyStepsAreShownInMonths(t *testing.T) {
	for _, c := range [][3]string{
		{"90d", "30d", "3 months"}, {"30d", "30d", "1 month"}, {"90d", "1d", "90d"}, {"7d", "", "7d"},
	} {
		if got := leadtime.Text(c[0], c[1]); got != c[2] {
			t.Errorf("%s in steps of %s: %s, want %s", c[0], c[1], got, c[2])
		}
	}
}
