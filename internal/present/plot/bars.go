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
	if len(h.Rows) == 0 {
		return noData(h.Title, heatTop+bottom)
	}
	edge := namesMargin(h.Rows)
	maxTotal := 0.0
	for _, cells := range h.Cells {
		maxTotal = max(maxTotal, sum(cells))
	}
	x := scale{0, widen(0, maxTotal, 1e-3), edge, width - right}
	step := niceStep(x.high * (width - heatLeft) / (width - edge))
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
				edge-6, heatTop+rowHeight*(float64(r)+.5)+4, min(12, max(rowHeight, 7)),
				html.EscapeString(elideMiddle(name, maxNameWidth)))
		}
	}
	fmt.Fprintf(&b, `<text x="%.1f" y="%.1f" text-anchor="middle">%s</text>`, (edge+width-right)/2,
		baseY+32, html.EscapeString(h.XLabel))
	drawYLabel(&b, h.YLabel, baseY)
	y := baseY + bottom + legendGap
	for i, name := range h.Parts {
		fmt.Fprintf(&b, `<rect class="k%d" x="%g" y="%.1f" width="12" height="10"/>`, i%NumColours,
			heatLeft, y)
		lines := wrap(name, width-heatLeft-20)
		writeLines(&b, lines, heatLeft+20, math.Round(y+9), "")
		y += legendLine + extraHeight(lines)
	}
	return frame(h.Title, edge, width, y, b.String())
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
