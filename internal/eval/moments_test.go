package eval

import "testing"

func TestExceeds(t *testing.T) {
	// 1, 2 and 3 have mean 2 and standard error 0.577, so the mean is 3.46 standard errors above 0.
	up, down := Moments{3, 6 * Grid, 14 * Grid}, Moments{3, -6 * Grid, 14 * Grid}
	for _, c := range []struct {
		m      Moments
		tenths int32
		want   bool
	}{
		{up, 34, true}, {up, 35, false}, {up, 0, true}, {up, -10, true},
		{down, -35, true}, {down, -34, false}, {down, 0, false}, {down, 10, false},
		{Moments{}, -10, false}, {Moments{Count: 5}, 0, false},
	} {
		if got := c.m.Exceeds(c.tenths); got != c.want {
			t.Errorf("%+v exceeds %d tenths: %v", c.m, c.tenths, got)
		}
	}
}

func TestMoments(t *testing.T) {
	m := Moments{3, 6 * Grid, 14 * Grid} // moments of 1, 2 and 3
	if m.Mean() != 2 || m.Variance() != 1 || m.Plus(m).Minus(m) != m || !m.Consistent() {
		t.Errorf("mean %v, variance %v, consistent %v", m.Mean(), m.Variance(), m.Consistent())
	}
	for _, m := range []Moments{{3, 6 * Grid, 12*Grid - 1}, {0, 0, 1}, {-1, 0, 0}, {1, 0, -1}} {
		if m.Consistent() {
			t.Errorf("%+v is consistent", m)
		}
	}
}
