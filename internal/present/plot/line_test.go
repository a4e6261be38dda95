package plot

import (
	"math"
	"strings"
	"testing"
)

func TestLineBreaksAtUnknownValues(t *testing.T) {
	nan := math.NaN()
	svg := line("t", []float64{0, 1, 2, 3, 4, 5, 6}, []float64{0, 0, nan, 1, nan, 0, 0}).SVG()
	for _, want := range []string{`points="52.0,190.0 108.0,190.0"`, `cx="220.0" cy="34.0"`,
		`points="332.0,190.0 388.0,190.0"`} {
		if !strings.Contains(svg, want) {
			t.Errorf("the chart lacks %s: %s", want, svg)
		}
	}
}

func TestIntervalOfASingleStepIsABar(t *testing.T) {
	l := Line{X: []float64{1}, Y: []float64{.5}, Low: []float64{0}, High: []float64{1}}
	svg := Chart{Lines: []Line{l}}.SVG()
	if !strings.Contains(svg, `<rect class="band k0" x="46.0" y="34.0" width="12" height="156.0"/>`) {
		t.Error(svg)
	}
}

func TestHourlyChartShowsHours(t *testing.T) {
	c := line("t", []float64{1.25, 2}, []float64{0, 1})
	c.Days = true
	c.Hours = true
	svg := c.SVG()
	for _, want := range []string{">2 Jan 06:00<", ">2 Jan 18:00<", ">3 Jan 00:00<"} {
		if !strings.Contains(svg, want) {
			t.Errorf("the chart lacks %s: %s", want, svg)
		}
	}
}
