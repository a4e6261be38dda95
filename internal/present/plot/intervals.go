package plot

import (
	"fmt"
	"html"
	"math"
	"slices"
	"strings"
	"unicode/utf8"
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
	maxNameLetters             = 15  // longer names are shortened, or written above their bars
	wideAxisFrom               = 4.0 // start of the axis if the names are above the bars
	maxLettersAbove            = 44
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
		rowHeight, x.from = 36, wideAxisFrom
	}
	baseY := intervalsTop + rowHeight*float64(len(c.Rows))
	var b strings.Builder
	fmt.Fprintf(&b, `<svg class="chart" style="max-width:none;overflow:visible;height:%gpx" `+
		`role="img" aria-label="%s"><text y="14" font-weight="600">%[2]s</text>`, baseY+below,
		html.EscapeString(c.Title))
	// Compute the tick spacing for a range that is 25% wider, so that the axis has at most five
	// ticks.
	step := niceStep((x.high - x.low) * 1.25)
	for _, v := range ticks(math.Ceil(x.low/step)*step, x.high, step) {
		fmt.Fprintf(&b, `<line class="grid" x1="%.1f%%" x2="%.1[1]f%%" y1="%g" y2="%g"/>`, x.at(v),
			intervalsTop, baseY)
		const tick = `<text x="%.1f%%" y="%g" text-anchor="middle">%s</text>`
		fmt.Fprintf(&b, tick, x.at(v), intervalsTop-6, tickLabel(v, step))
		if len(c.Rows) > manyIntervals {
			fmt.Fprintf(&b, tick, x.at(v), baseY+15, tickLabel(v, step))
		}
	}
	fmt.Fprintf(&b, `<line class="tick" x1="%.1f%%" x2="%.1[1]f%%" y1="%g" y2="%g"/>`, x.at(0),
		intervalsTop, baseY)
	for i, row := range c.Rows {
		c.row(&b, row, x, intervalsTop+rowHeight*(float64(i)+.5), above)
	}
	return b.String() + `</svg>`
}

// namesAbove reports whether the names need lines of their own, because one is too long to fit
// beside its bar.
func (c Intervals) namesAbove() bool {
	return c.Bars && slices.ContainsFunc(c.Rows, func(r Interval) bool {
		return utf8.RuneCountInString(r.Name) > maxNameLetters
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

func (c Intervals) row(b *strings.Builder, r Interval, x scale, y float64, nameAbove bool) {
	weight := 400
	if r.Strong {
		weight = 700
	}
	nameX, nameY, anchor, letters := namesEnd, y+4, "end", maxNameLetters
	if nameAbove {
		nameX, nameY, anchor, letters = wideAxisFrom+1, y-3, "start", maxLettersAbove
		y += 8
	}
	fmt.Fprintf(b, `<g><title>%s</title><text x="%g%%" y="%g" text-anchor="%s" font-weight="%d">`+
		`%s</text>`, html.EscapeString(r.Name+": "+r.Text), nameX, nameY, anchor, weight,
		html.EscapeString(elideMiddle(r.Name, letters)))
	defer b.WriteString(`</g>`)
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
			`style="stroke:var(%s);stroke-width:2"/>`, max(x.at(r.Low), namesEnd+1),
			min(x.at(r.High), 100), y, colour)
	}
	fmt.Fprintf(b, `<circle cx="%.2f%%" cy="%g" r="4" `+
		`style="stroke:var(%s);stroke-width:1.5;fill:var(%s)"/>`, x.at(r.Value), y, colour, fill)
}

// elideMiddle shortens a long name in the middle, because names often differ only at the start or
// at the end.
func elideMiddle(name string, limit int) string {
	letters := []rune(name)
	if len(letters) <= limit {
		return name
	}
	return string(letters[:limit/2]) + "…" + string(letters[len(letters)-limit/2:])
}
