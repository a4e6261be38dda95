package plot

import (
	"fmt"
	"html"
	"math"
	"strings"
)

// Bars is a horizontal stacked bar chart. Each row has one bar, with one segment for each entry of
// Parts. The page that contains it must include [Style].
type Bars struct {
	Title          string
	XLabel, YLabel string
	Parts          []string    // segment names, for the legend; at most NumColours
	Rows           []string    // names of the bars
	Cells          [][]float64 // segment lengths for each row; must not be negative
}

// SVG returns the chart as an svg element.
func (h Bars) SVG() string {
	var b strings.Builder
	rowHeight := min(18, 360/float64(max(len(h.Rows), 1)))
	baseY := heatTop + rowHeight*float64(len(h.Rows))
	high := baseY + bottom + legendLine*float64(len(h.Parts)) + legendGap
	fmt.Fprintf(&b, `<svg class="chart" viewBox="0 0 %g %.1f" role="img" aria-label="%s">`, width,
		high, html.EscapeString(h.Title))
	fmt.Fprintf(&b, `<text x="%g" y="18" font-weight="600">%s</text>`, heatLeft,
		html.EscapeString(h.Title))
	if len(h.Rows) == 0 {
		fmt.Fprintf(&b, `<text x="%g" y="%.1f" text-anchor="middle">no data</text></svg>`, width/2,
			high-bottom/2)
		return b.String()
	}
	maxTotal := 0.0
	for _, cells := range h.Cells {
		maxTotal = max(maxTotal, sum(cells))
	}
	x := scale{0, widen(0, maxTotal, 1e-3), heatLeft, width - right}
	step := niceStep(x.high)
	for _, v := range ticks(0, x.high, step) {
		fmt.Fprintf(&b, `<line class="grid" x1="%.1f" x2="%.1f" y1="%g" y2="%.1f"/>`, x.at(v), x.at(v),
			heatTop, baseY)
		fmt.Fprintf(&b, `<text x="%.1f" y="%.1f" text-anchor="middle">%s</text>`, x.at(v), baseY+15,
			tickLabel(v, step))
	}
	for r, cells := range h.Cells {
		h.bar(&b, r, cells, x, rowHeight)
	}
	for r, name := range h.Rows {
		if r%labelStride(9, rowHeight) == 0 {
			fmt.Fprintf(&b, `<text x="%g" y="%.1f" text-anchor="end" font-size="%.1f">%s</text>`,
				heatLeft-6, heatTop+rowHeight*(float64(r)+.5)+4, min(12, max(rowHeight, 7)),
				html.EscapeString(truncateName(name)))
		}
	}
	fmt.Fprintf(&b, `<text x="%.1f" y="%.1f" text-anchor="middle">%s</text>`, (heatLeft+width-right)/2,
		baseY+32, html.EscapeString(h.XLabel))
	fmt.Fprintf(&b, `<text transform="translate(12 %.1f) rotate(-90)" text-anchor="middle">%s</text>`,
		(heatTop+baseY)/2, html.EscapeString(h.YLabel))
	for i, name := range h.Parts {
		at := baseY + bottom + legendGap + legendLine*float64(i)
		fmt.Fprintf(&b, `<rect class="k%d" x="%g" y="%.1f" width="12" height="10"/><text x="%g" y="%.1f">%s</text>`,
			i%NumColours, heatLeft, at, heatLeft+20, at+9, html.EscapeString(name))
	}
	b.WriteString(`</svg>`)
	return b.String()
}

// bar draws the bar of row r. Each segment has a tooltip.
func (h Bars) bar(b *strings.Builder, r int, cells []float64, x scale, rowHeight float64) {
	from := 0.0
	for i, v := range cells {
		if v <= 0 || !drawable(v) {
			continue
		}
		fmt.Fprintf(b, `<rect class="k%d" x="%.2f" y="%.2f" width="%.2f" height="%.2f"><title>%s</title></rect>`, i%NumColours, x.at(from),
			heatTop+rowHeight*(float64(r)+.1), x.at(from+v)-x.at(from), rowHeight*.8,
			html.EscapeString(fmt.Sprintf("%s %s, %s: %g",
				h.YLabel, nameOf(h.Rows, r), nameOf(h.Parts, i), v)))
		from += v
	}
}

func sum(vs []float64) (all float64) {
	for _, v := range vs {
		if drawable(v) {
			all += math.Max(v, 0)
		}
	}
	return all
}
