package plot

import (
	"fmt"
	"html"
	"math"
	"slices"
	"strings"
)

// Intervals is a forest plot: each row shows an estimate and its interval relative to 0. The chart
// stretches to the width of the page while its text keeps its size, so it works on phones and with
// any number of rows. The page that contains it must include [Style].
type Intervals struct {
	Title string
	Rows  []Interval // a row with a non-finite value is left blank
	Bars  bool       // draw a bar from 0 to each value instead of an interval
}

// Interval is an estimate with its uncertainty interval. Its dot is filled if the interval excludes
// 0.
type Interval struct {
	Name      string
	Value     float64
	Low, High float64 // NaN if unknown
	Text      string  // for the tooltip
	Strong    bool    // draw the name in bold
}

// Horizontal positions are percentages of the width. Vertical positions are pixels.
const (
	namesEnd, axisFrom, axisTo = 37.0, 41.0, 95.0
	intervalsTop               = 42.0
	wideAxisFrom               = 4.0 // start of the axis if the names are above their rows
	// phoneWidth is the chart's width in pixels on a small phone. The texts must fit there.
	phoneWidth = 306.0
	// manyIntervals is the number of rows above which the chart uses a smaller row height and
	// repeats the axis at the bottom.
	manyIntervals = 20
)

// SVG returns the chart as an svg element.
func (c Intervals) SVG() string {
	rowHeight, below := 24.0, 4.0
	if len(c.Rows) > manyIntervals {
		rowHeight, below = 15, 20
	}
	x := c.scale()
	above := c.namesAbove()
	if above {
		x.from = wideAxisFrom
	}
	title := wrap(c.Title, phoneWidth/boldFactor)
	topY := intervalsTop + extraHeight(title)
	baseY := topY
	var rows strings.Builder
	for _, r := range c.Rows {
		fmt.Fprintf(&rows, `<g><title>%s</title>`, html.EscapeString(r.Name+": "+r.Text))
		if above {
			baseY += r.drawNameAbove(&rows, baseY)
		} else {
			r.drawNameBeside(&rows, baseY+rowHeight/2)
		}
		c.drawValue(&rows, r, x, baseY+rowHeight/2)
		rows.WriteString(`</g>`)
		baseY += rowHeight
	}
	var b strings.Builder
	fmt.Fprintf(&b, `<svg class="chart" style="max-width:none;overflow:visible;height:%gpx" `+
		`role="img" aria-label="%s">`, baseY+below, html.EscapeString(c.Title))
	writeLines(&b, title, 0, 14, ` font-weight="600"`)
	// Compute the tick spacing for a range that is 25% wider, so that the axis has at most five
	// ticks.
	step := niceStep((x.high - x.low) * 1.25)
	for _, v := range ticks(math.Ceil(x.low/step)*step, x.high, step) {
		fmt.Fprintf(&b, `<line class="grid" x1="%.1f%%" x2="%.1[1]f%%" y1="%g" y2="%g"/>`, x.at(v),
			topY, baseY)
		const tick = `<text x="%.1f%%" y="%g" text-anchor="middle">%s</text>`
		fmt.Fprintf(&b, tick, x.at(v), topY-6, tickLabel(v, step))
		if len(c.Rows) > manyIntervals {
			fmt.Fprintf(&b, tick, x.at(v), baseY+15, tickLabel(v, step))
		}
	}
	fmt.Fprintf(&b, `<line class="tick" x1="%.1f%%" x2="%.1[1]f%%" y1="%g" y2="%g"/>`, x.at(0),
		topY, baseY)
	return b.String() + rows.String() + `</svg>`
}

// namesAbove reports whether the names need lines of their own, because one is too long to fit
// beside its row.
func (c Intervals) namesAbove() bool {
	return slices.ContainsFunc(c.Rows, func(r Interval) bool {
		return textWidth(r.Name) > phoneWidth*namesEnd/100
	})
}

// scale returns an x scale that includes 0 and all values. It ignores intervals that are much wider
// than the median, because they would shrink all other intervals to dots.
func (c Intervals) scale() scale {
	low, high := 0.0, 0.0
	var widths []float64
	for _, r := range c.Rows {
		if drawable(r.High - r.Low) {
			widths = append(widths, r.High-r.Low)
		}
	}
	slices.Sort(widths)
	for _, r := range c.Rows {
		if drawable(r.Value) {
			low, high = min(low, r.Value), max(high, r.Value)
		}
		if drawable(r.High-r.Low) && r.High-r.Low <= 4*widths[len(widths)/2] {
			low, high = min(low, r.Low), max(high, r.High)
		}
	}
	return scale{low, widen(low, high, 1e-3), axisFrom, axisTo}
}

func (r Interval) weight() string {
	if r.Strong {
		return ` font-weight="700"`
	}
	return ""
}

func (r Interval) drawNameBeside(b *strings.Builder, y float64) {
	writeLines(b, []string{r.Name}, fmt.Sprint(namesEnd, "%"), y+4, ` text-anchor="end"`+r.weight())
}

// drawNameAbove draws the name below y, and returns its height. A rule separates it from the
// previous row, and its outline hides the grid.
func (r Interval) drawNameAbove(b *strings.Builder, y float64) float64 {
	const x = wideAxisFrom + 1
	lines := wrap(r.Name, phoneWidth*(100-x)/100)
	fmt.Fprintf(b, `<line class="grid" x1="0" x2="100%%" y1="%g" y2="%[1]g"/>`, y)
	writeLines(b, lines, fmt.Sprint(x, "%"), y+lineHeight, ` class="outlined"`+r.weight())
	return lineHeight + extraHeight(lines)
}

func (c Intervals) drawValue(b *strings.Builder, r Interval, x scale, y float64) {
	if !drawable(r.Value) {
		return
	}
	if c.Bars {
		fmt.Fprintf(b, `<rect class="k0" x="%.2f%%" y="%g" width="%.2f%%" height="12"/>`,
			x.at(min(r.Value, 0)), y-6, math.Abs(x.at(r.Value)-x.at(0)))
		return
	}
	colour, fill := "--c7", "--card"
	switch {
	case r.Low > 0:
		colour, fill = "--c0", "--c0"
	case r.High < 0:
		colour, fill = "--bad", "--bad"
	}
	// Draw the interval if its ends are finite. An interval that is wider than the axis is cut off
	// just beyond the ends of the axis.
	if drawable(r.High - r.Low) {
		fmt.Fprintf(b, `<line x1="%.2f%%" x2="%.2f%%" y1="%g" y2="%[3]g" `+
			`style="stroke:var(%s);stroke-width:2"/>`, max(x.at(r.Low), x.from-3),
			min(x.at(r.High), 100), y, colour)
	}
	fmt.Fprintf(b, `<circle cx="%.2f%%" cy="%g" r="4" `+
		`style="stroke:var(%s);stroke-width:1.5;fill:var(%s)"/>`, x.at(r.Value), y, colour, fill)
}
