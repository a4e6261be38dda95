package plot

import (
	"encoding/xml"
	"math"
	"strings"
	"testing"
)

// The axis runs from -1 to 5, so 0 lies at 50 %. The widest interval does not stretch it.
func TestIntervals(t *testing.T) {
	nan := math.NaN()
	svg := Intervals{Title: "<gain>", Rows: []Interval{
		{Name: "a <1>", Value: 4, Low: 3, High: 5},
		{Name: "b", Value: 0, Low: -1, High: 1}, {Name: "c", Value: 1, Low: -99, High: 99},
		{Name: "d", Value: 2, Low: nan, High: nan}, {Name: "e", Value: nan, Low: nan, High: nan},
	}}.SVG()
	if err := xml.Unmarshal([]byte(svg), new(struct{})); err != nil || strings.Contains(svg, "NaN") {
		t.Fatal(err, svg)
	}
	for want, n := range map[string]int{"<circle": 4, "fill:var(--c0)": 1, "fill:var(--card)": 3,
		`cx="50.00%"`: 1, `x1="77.00%" x2="95.00%"`: 1, `x1="38.00%" x2="100.00%"`: 1,
		">a &lt;1&gt;<": 1} {
		if got := strings.Count(svg, want); got != n {
			t.Errorf("%d times %s, want %d, in %s", got, want, n, svg)
		}
	}
}

// A long name is written in full above its bar, and the bars then use the whole width.
func TestBarsShowLongNames(t *testing.T) {
	for name, start := range map[string]string{
		"total": "41.00%", "Days for shipment (scheduled)": "4.00%",
	} {
		svg := Intervals{Bars: true, Rows: []Interval{{Name: name, Value: 1}}}.SVG()
		if !strings.Contains(svg, ">"+name+"</text>") ||
			!strings.Contains(svg, `<rect class="k0" x="`+start) {
			t.Errorf("%s: %s", name, svg)
		}
	}
}
