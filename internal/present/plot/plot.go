// Package plot draws charts as SVG for choir's web pages and reports. The charts need no scripts,
// fonts or external files. They take their colours from the page's style sheet, so they follow the
// reader's light or dark theme.
//
//	c := plot.Chart{Title: "AUC", XLabel: "round", Lines: []plot.Line{{X: rounds, Y: auc}}}
//	page += c.SVG()
//
// The page must include [Style], and define the CSS variables --ink, --card, --rule, --bad and --c0
// to --c2 (up to --c7 for charts with more lines).
//
// [Chart] draws lines, [Bars] stacked bars, [Intervals] estimates with intervals, [Grid] a table of
// numbers, and [Heatmap] a heat map. [File] converts a chart to a standalone SVG file, for example
// for a paper.
//
// Logarithmic axes are not supported.
package plot

import (
	"fmt"
	"html"
	"math"
	"slices"
	"strings"
)

// Chart is a line chart with a common x axis. The legend below it lists each Line and each
// horizontal reference line (Level) that has a name.
type Chart struct {
	Title  string
	XLabel string
	Lines  []Line
	Levels []Level
	Marks  []Mark
	Ticks  Ticks

	Days  bool // X values are days since 1970, and the axis shows dates
	Hours bool // with Days: the points are less than a day apart, so a short axis shows hours
	// MinSpan is the minimum range of the y axis, so that small changes look small. If it is 0, the
	// lines fill the chart.
	MinSpan float64
}

// Ticks are short strokes on the x axis. They show events that are too numerous to draw as labelled
// vertical lines (see Mark).
type Ticks struct {
	Name string // for the legend
	X    []float64
	// Labels has one label per stroke, in ascending order of X. It may be nil. Where labels would
	// overlap, only the later one is drawn.
	Labels []string
}

// Level is a dashed horizontal reference line at Y.
type Level struct {
	Name string
	Y    float64
}

// drawable reports whether a chart can show v. It returns false for NaN, infinity, and values so
// large that the difference between two of them could overflow.
func drawable(v float64) bool { return math.Abs(v) < 1e300 }

// Mark is a labelled vertical line at X. It is omitted if X is outside the range of the chart's
// data.
type Mark struct {
	X    float64
	Text string
}

// colourStyle defines the CSS classes for line colours. A page whose charts have at most three
// lines needs to define only the first three colour variables.
const colourStyle = `.chart .s0{stroke:var(--c0)}.chart .s1{stroke:var(--c1)}.chart .s2{stroke:var(--c2)}
.chart .s3{stroke:var(--c3)}.chart .s4{stroke:var(--c4)}.chart .s5{stroke:var(--c5)}.chart .s6{stroke:var(--c6)}.chart .s7{stroke:var(--c7)}
.chart .k0{fill:var(--c0)}.chart .k1{fill:var(--c1)}.chart .k2{fill:var(--c2)}
.chart .k3{fill:var(--c3)}.chart .k4{fill:var(--c4)}.chart .k5{fill:var(--c5)}.chart .k6{fill:var(--c6)}.chart .k7{fill:var(--c7)}
`

// NumColours is the number of distinct line colours.
const NumColours = 8

// Style is the style sheet that a page with charts needs.
const Style = `.chart{width:100%;max-width:36rem;height:auto;font:12px system-ui,sans-serif}
` + shapeStyle

// shapeStyle is the part of Style that standalone SVG files also need.
const shapeStyle = `.chart .axis{stroke:var(--rule);fill:none}
.chart .grid{stroke:var(--rule);opacity:.5}
.chart text{fill:var(--ink)}.chart .line{fill:none;stroke-width:2}
` + colourStyle + `.chart .band{stroke:none;fill-opacity:.16}
.chart .level{stroke-width:1.5;stroke-dasharray:6 4}.chart .tick{stroke:var(--ink)}
.chart .mark{stroke:var(--bad);stroke-dasharray:4 3}.chart .marktext{fill:var(--bad)}
.chart .marktext,.chart .outlined{paint-order:stroke;stroke:var(--card);stroke-width:3px}`

// These constants give the size of a chart without its legend, and the margins for its axes, in SVG
// user units. A page scales a chart to the available width. The size is chosen so that the text is
// still readable on a phone that is 360 pixels wide.
const (
	width, height            = 400.0, 230.0
	left, right, top, bottom = 52.0, 12.0, 34.0, 40.0
	legendLine               = 17.0 // height of one line in the legend
	legendGap                = 7.0  // space between the axis and the legend
	legendLeft               = left + 32
	tickHeight               = 9.0
	digitWidth               = 9.0 // maximum width of a digit
)

// scale maps data values in [low, high] linearly to chart positions in [from, to].
type scale struct{ low, high, from, to float64 }

func (s scale) at(v float64) float64 { return s.from + (v-s.low)/(s.high-s.low)*(s.to-s.from) }

// SVG returns the chart as an svg element. A chart without points shows "no data".
func (c Chart) SVG() string {
	xLow, xHigh, yLow, yHigh, ok := c.extent()
	if !ok {
		return noData(c.Title, height)
	}
	var b strings.Builder
	step := niceStep(yHigh - yLow)
	yLow, yHigh = math.Floor(yLow/step)*step, math.Ceil(yHigh/step)*step
	x := scale{xLow, xHigh, left, width - right}
	y := scale{yLow, yHigh, height - bottom, top}
	for _, v := range ticks(yLow, yHigh, step) {
		fmt.Fprintf(&b, `<line class="grid" x1="%g" x2="%g" y1="%.1f" y2="%.1f"/>`, left, width-right,
			y.at(v), y.at(v))
		fmt.Fprintf(&b, `<text x="%g" y="%.1f" text-anchor="end">%s</text>`, left-6, y.at(v)+4,
			tickLabel(v, step))
	}
	values, label := c.xTicks(xLow, xHigh)
	for _, v := range values {
		at, text := x.at(v), label(v)
		at = min(at, width-textWidth(text)/2)
		fmt.Fprintf(&b, `<text x="%.1f" y="%g" text-anchor="middle">%s</text>`, at, height-bottom+18,
			text)
	}
	fmt.Fprintf(&b, `<polyline class="axis" points="%g,%g %g,%g %g,%g"/>`, left, top, left,
		height-bottom, width-right, height-bottom)
	xLabel := wrap(c.XLabel, width-left)
	writeLines(&b, xLabel, (left+width-right)/2, height-6, ` text-anchor="middle"`)
	c.draw(&b, x, y)
	high := c.drawLegend(&b, height+extraHeight(xLabel))
	return frame(c.Title, left, width, high, b.String())
}

// drawLegend draws the legend below y, and returns where it ends.
func (c Chart) drawLegend(b *strings.Builder, y float64) float64 {
	for i, e := range c.legend() {
		if i == 0 {
			y += legendGap
		}
		across, up := 12., 0.
		if e.class == "tick" {
			across, up = 0, tickHeight/2
		}
		fmt.Fprintf(b, `<line class="%s" x1="%g" x2="%g" y1="%g" y2="%g"/>`, e.class, left+12-across,
			left+12+across, y+2-up, y+2+up)
		name := wrap(e.name, width-legendLeft)
		writeLines(b, name, legendLeft, y+6, "")
		y += legendLine + extraHeight(name)
	}
	return y
}

// legendEntry is one line of the legend.
type legendEntry struct{ class, name string }

func (c Chart) legend() (es []legendEntry) {
	for i, l := range c.Lines {
		if l.Name != "" {
			es = append(es, legendEntry{c.lineClass(i), l.Name})
		}
	}
	for i, l := range c.Levels {
		if l.Name != "" && drawable(l.Y) {
			es = append(es, legendEntry{c.levelClass(i), l.Name})
		}
	}
	if len(c.Ticks.X) > 0 {
		es = append(es, legendEntry{"tick", c.Ticks.Name})
	}
	return es
}

// colour returns the colour index of the i-th line. The data lines are numbered first, followed by
// the reference lines (c.Levels). A chart with at most three lines in total uses only the first
// three colours, because the page's style sheet might define only these.
func (c Chart) colour(i int) int {
	if len(c.Lines)+len(c.Levels) <= 3 {
		return i % 3
	}
	return i % NumColours
}

func (c Chart) lineClass(i int) string {
	if c.Lines[i].Dashed {
		return fmt.Sprintf("line level s%d", c.colour(i))
	}
	return fmt.Sprintf("line s%d", c.colour(i))
}

func (c Chart) levelClass(i int) string {
	return fmt.Sprintf("level s%d", c.colour(len(c.Lines)+i))
}

// draw draws the chart's content: reference lines, tick strokes, labelled vertical lines, and the
// data lines with their bands.
func (c Chart) draw(b *strings.Builder, x, y scale) {
	for i, l := range c.Levels {
		if drawable(l.Y) {
			fmt.Fprintf(b, `<line class="%s" x1="%g" x2="%g" y1="%.1f" y2="%.1f"/>`, c.levelClass(i), left,
				width-right, y.at(l.Y), y.at(l.Y))
		}
	}
	c.Ticks.draw(b, x)
	for _, m := range c.Marks {
		if !(m.X >= x.low && m.X <= x.high) {
			continue
		}
		at, beside, anchor := x.at(m.X), 4.0, "start"
		// In the right half of the chart, put the label to the left of its vertical line, so that
		// the text fits.
		if at > (left+width-right)/2 {
			beside, anchor = -4, "end"
		}
		fmt.Fprintf(b, `<line class="mark" x1="%.1f" x2="%.1f" y1="%g" y2="%g"/>`, at, at, top,
			height-bottom)
		fmt.Fprintf(b, `<text class="marktext" x="%.1f" y="%g" text-anchor="%s">%s</text>`, at+beside,
			c.labelY(m.X, y), anchor, html.EscapeString(m.Text))
	}
	for i, l := range c.Lines {
		l.drawBand(b, c.colour(i), x, y)
	}
	for i, l := range slices.Backward(c.Lines) {
		l.draw(b, c.lineClass(i), c.colour(i), x, y)
	}
}

// draw draws the strokes, and those labels that fit without overlapping.
func (t Ticks) draw(b *strings.Builder, x scale) {
	for _, at := range t.X {
		if at >= x.low && at <= x.high {
			fmt.Fprintf(b, `<line class="tick" x1="%.1f" x2="%.1f" y1="%g" y2="%g"/>`, x.at(at), x.at(at),
				height-bottom-tickHeight, height-bottom)
		}
	}
	// Labels are placed from right to left. Each label must end to the left of the x position
	// `free`, so that it does not overlap the previous one.
	free := width
	for i := min(len(t.X), len(t.Labels)) - 1; i >= 0; i-- {
		half := digitWidth * float64(len(t.Labels[i])) / 2
		at := min(max(x.at(t.X[i]), left+half), width-half)
		if t.X[i] >= x.low && t.X[i] <= x.high && at+half <= free {
			fmt.Fprintf(b, `<text x="%.1f" y="%g" text-anchor="middle">%s</text>`, at,
				height-bottom-tickHeight-3, html.EscapeString(t.Labels[i]))
			free = at - half - 3*digitWidth
		}
	}
}

// positions formats points for SVG.
func positions(ps [][2]float64, x, y scale) string {
	var b strings.Builder
	for i, p := range ps {
		if i > 0 {
			b.WriteByte(' ')
		}
		fmt.Fprintf(&b, "%.1f,%.1f", x.at(p[0]), y.at(p[1]))
	}
	return b.String()
}

// labelY returns the y position for the label of a mark at x. It chooses the top or the bottom of
// the chart, whichever is less likely to cover the lines to the right of the mark.
func (c Chart) labelY(x float64, y scale) float64 {
	var sum, n float64
	for _, l := range c.Lines {
		for i := range l.X {
			if l.X[i] >= x && drawable(l.Y[i]) {
				sum, n = sum+y.at(l.Y[i]), n+1
			}
		}
	}
	if n > 0 && sum/n > (top+height-bottom)/2 {
		return top + 12
	}
	return height - bottom - 8
}

// extent returns the range of all points, widened if it is too narrow for axis ticks.
func (c Chart) extent() (xLow, xHigh, yLow, yHigh float64, ok bool) {
	xLow, yLow, xHigh, yHigh = math.Inf(1), math.Inf(1), math.Inf(-1), math.Inf(-1)
	for _, l := range c.Lines {
		for _, p := range slices.Concat(l.segments()...) {
			xLow, xHigh = min(xLow, p[0]), max(xHigh, p[0])
			yLow, yHigh = min(yLow, p[1]), max(yHigh, p[1])
		}
		for _, p := range slices.Concat(l.bands()...) {
			xLow, xHigh = min(xLow, p[0]), max(xHigh, p[0])
			yLow, yHigh = min(yLow, p[1]), max(yHigh, p[1])
		}
	}
	if !math.IsInf(xLow, 0) {
		for _, l := range c.Levels {
			if drawable(l.Y) {
				yLow, yHigh = min(yLow, l.Y), max(yHigh, l.Y)
			}
		}
	}
	if math.IsInf(xLow, 0) {
		return 0, 0, 0, 0, false
	}
	if c.Days && !c.Hours && xHigh-xLow < 2 {
		xLow, xHigh = xLow-1, xHigh+1
	}
	isShare := yLow >= 0 && yHigh <= 1
	if lacks := c.MinSpan - (yHigh - yLow); lacks > 0 {
		yLow, yHigh = yLow-lacks/2, yHigh+lacks/2
	}
	// Extend the y axis downwards to leave space for the tick labels below the lines. Do not extend
	// it into negative values.
	if len(c.Ticks.Labels) > 0 {
		yLow = max(yLow-(yHigh-yLow)/4, min(yLow, 0))
	}
	yHigh = widen(yLow, yHigh, 1e-3)
	// The values may be shares, such as an accuracy, so do not extend their axis beyond 1.
	if isShare && yHigh > 1 {
		yLow, yHigh = max(yLow-(yHigh-1), 0), 1
	}
	return xLow, widen(xLow, xHigh, 1), yLow, yHigh, true
}

// widen returns the upper end of an axis that covers [low, high]. It normally returns `high`
// unchanged. It returns a larger value if the range is too narrow for float64 to distinguish the
// ticks.
func widen(low, high, minSpan float64) float64 {
	if size := max(math.Abs(low), math.Abs(high)); high-low <= max(size*1e-9, 1e-290) {
		return high + max(size*.1, minSpan)
	}
	return high
}

// ticks returns the evenly spaced values low, low+step, low+2*step, … that lie in [low, high].
func ticks(low, high, step float64) (vs []float64) {
	for i := range int(math.Floor((high-low)/step+1e-6)) + 1 {
		vs = append(vs, low+float64(i)*step)
	}
	return vs
}

// niceStep returns a round-numbered tick spacing that divides an axis range of the given size into
// about five steps.
func niceStep(span float64) float64 {
	raw := span / 5
	power := math.Pow(10, math.Floor(math.Log10(raw)))
	for _, m := range []float64{1, 2, 5} {
		if raw <= m*power {
			return m * power
		}
	}
	return 10 * power
}

// tickLabel formats a tick with as many digits as its step needs.
func tickLabel(v, step float64) string {
	digits := max(0, int(math.Ceil(-math.Log10(step)-1e-9)))
	if math.Abs(v) < step/1e6 {
		v = 0
	}
	text := fmt.Sprintf("%.*f", digits, v)
	// Very small and very large numbers fit into the margin only with an exponent.
	short := strings.NewReplacer("e-0", "e-", "e+0", "e", "e+", "e").Replace(fmt.Sprintf("%.4g", v))
	if len(text) > 6 && len(short) < len(text) && math.Abs(v) < 1000*step {
		return short
	}
	return text
}
