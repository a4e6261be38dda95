package plot

import (
	"fmt"
	"html"
	"math"
	"strings"
)

// Grid is a table of numbers in which larger numbers have more strongly coloured cells. Use it, for
// example, to compare the results for all combinations of two settings. If there are too many cells
// to read individually, use [Heatmap].
type Grid struct {
	Title          string
	XLabel, YLabel string               // axis titles for the columns and rows; may be empty
	Columns, Rows  []string             // column and row names
	Cells          [][]float64          // indexed by row, then column; non-finite values are skipped
	Format         func(float64) string // formats a value
}

// Sizes in SVG user units.
const (
	minGridCellWidth = 28.0
	gridRowHeight    = 24.0
	maxGridCellWidth = 56.0
	gridTop          = 34.0
	// maxGridOpacity is the opacity of the cell with the largest value. It is low enough to keep
	// the number in the cell readable.
	maxGridOpacity = .55
)

// SVG returns the grid as an svg element.
func (g Grid) SVG() string {
	var b strings.Builder
	// Column names are drawn at an angle, so they reach down and to the left.
	labelHeight := math.Ceil(.7 * widest(g.Columns))
	edge := 36 + max(widest(g.Rows), labelHeight-24)
	columns := float64(max(len(g.Columns), 1))
	wide := max(width, edge+max(minGridCellWidth*columns, 3*maxGridCellWidth)+right)
	cell := min(maxGridCellWidth, (wide-edge-right)/columns)
	baseY := gridTop + gridRowHeight*float64(len(g.Rows))
	high := baseY + labelHeight + 40
	low, top := g.extent()
	for r, row := range g.Rows {
		y := gridTop + gridRowHeight*float64(r)
		fmt.Fprintf(&b, `<text x="%.1f" y="%.1f" text-anchor="end">%s</text>`, edge-6, y+16,
			html.EscapeString(row))
		for c := range g.Columns {
			if r >= len(g.Cells) || c >= len(g.Cells[r]) || !drawable(g.Cells[r][c]) {
				continue
			}
			v, x := g.Cells[r][c], edge+cell*float64(c)
			fmt.Fprintf(&b, `<rect class="k0" x="%.1f" y="%.1f" width="%.1f" height="%g" fill-opacity="%.3f"/>`, x, y, cell, gridRowHeight, maxGridOpacity*(v-low)/(top-low))
			fmt.Fprintf(&b, `<text x="%.1f" y="%.1f" text-anchor="middle" font-size="%.1f">%s</text>`,
				x+cell/2, y+16, min(12, cell/3), html.EscapeString(g.Format(v)))
		}
	}
	for c, column := range g.Columns {
		fmt.Fprintf(&b, `<text transform="translate(%.1f %.1f) rotate(-40)" text-anchor="end">%s</text>`,
			edge+cell*(float64(c)+.5)+4, baseY+14, html.EscapeString(column))
	}
	fmt.Fprintf(&b, `<text x="%.1f" y="%.1f" text-anchor="middle">%s</text>`,
		edge+cell*float64(len(g.Columns))/2, high-8, html.EscapeString(g.XLabel))
	fmt.Fprintf(&b, `<text transform="translate(14 %.1f) rotate(-90)" text-anchor="middle">%s</text>`,
		(gridTop+baseY)/2, html.EscapeString(g.YLabel))
	return frame(g.Title, edge, wide, high, b.String())
}

// extent returns the lowest and the highest value.
func (g Grid) extent() (low, top float64) {
	low, top = math.Inf(1), math.Inf(-1)
	for _, row := range g.Cells {
		for _, v := range row {
			if drawable(v) {
				low, top = min(low, v), max(top, v)
			}
		}
	}
	if math.IsInf(low, 0) {
		return 0, 1
	}
	return low, widen(low, top, 1e-9)
}
