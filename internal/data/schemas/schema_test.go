package schemas

import "testing"

// Every range that a schema may have is scaled to exactly [0, 1].
func FuzzScale(f *testing.F) {
	f.Add(-10.0, 90.0, false)
	f.Add(0.0, 1000.0, true)
	f.Add(0.0, 1e-320, false)
	f.Add(-1e308, 1e308, false)
	f.Fuzz(func(t *testing.T, low, high float64, longTail bool) {
		c := Column{Name: "x", Kind: Numeric, Min: low, Max: high, LongTail: longTail}
		from, span := c.scaling()
		scale := func(x float64) float64 { return (c.transform(x) - from) / span }
		if c.validate() == nil && (scale(low) != 0 || scale(high) != 1) {
			t.Fatalf("%+v: scaled range [%v, %v]", c, scale(low), scale(high))
		}
	})
}
