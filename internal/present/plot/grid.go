package plot

import (
	"fmt"
	"html"
	"math"
	"strings"
	"unicode/utf8"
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

// Sizes in SVG user units. A character is about 6.5 units wide.
const (
	gridLetterWidth  = 6.5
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
	edge := 36 + gridLetterWidth*min(longestName(g.Rows), 24)
	cell := min(maxGridCellWidth, (width-edge-right)/float64(max(len(g.Columns), 1)))
	baseY := gridTop + gridRowHeight*float64(len(g.Rows))
	// Column names are drawn at an angle, so their height is about 0.7 times their length.
	labelHeight := gridLetterWidth * longestName(g.Columns) * .7
	high := baseY + labelHeight + 40
	fmt.Fprintf(&b, `<svg class="chart" viewBox="0 0 %g %.1f" role="img" aria-label="%s">`, width,
		high, html.EscapeString(g.Title))
	fmt.Fprintf(&b, `<text x="%.1f" y="18" font-weight="600">%s</text>`, edge,
		html.EscapeString(g.Title))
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
	fmt.Fprintf(&b, `<text transform="translate(14 %.1f) rotate(-90)" text-anchor="middle">%s</text></svg>`, (gridTop+baseY)/2, html.EscapeString(g.YLabel))
	return b.String()
}

func longestName(names []string) (letters float64) {
	for _, n := range names {
		letters = max(letters, float64(utf8.RuneCountInString(n)))
	}
	return letters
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
