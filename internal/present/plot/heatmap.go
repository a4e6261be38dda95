package plot

import (
	"fmt"
	"html"
	"math"
	"strings"
	"unicode/utf8"
)

// Heatmap is a table of cells in which larger values are darker. The page that contains it must
// include [Style].
type Heatmap struct {
	Title          string
	XLabel, YLabel string
	Columns, Rows  []string    // names of the columns and the rows; may be empty
	Cells          [][]float64 // indexed by row, then column; non-finite values are skipped
	Format         string      // fmt verb for values in tooltips; the default is %g
}

// Space for the names of rows and columns.
const (
	heatLeft, heatTop = 74.0, 34.0
	maxHeatCellSize   = 22.0  // maximum side length of a cell
	maxNameWidth      = 150.0 // a longer name of a row is shortened; the tooltips have all of it
)

// SVG returns the heat map as an svg element. The lightest shade stands for 0. If there are
// negative values, it stands for the lowest value instead.
func (h Heatmap) SVG() string {
	var b strings.Builder
	rows, columns := len(h.Rows), len(h.Columns)
	edge := namesMargin(h.Rows)
	side := min((width-edge-right)/float64(max(columns, 1)), maxHeatCellSize)
	rowHeight := min(side, maxHeatCellSize, 420/float64(max(rows, 1)))
	high := heatTop + rowHeight*float64(rows) + bottom
	low, top, any := h.extent()
	if !any {
		return noData(h.Title, high)
	}
	for r, cells := range h.Cells {
		for c, v := range cells {
			if drawable(v) {
				h.cell(&b, r, c, edge, side, rowHeight, (v-low)/(top-low))
			}
		}
	}
	for r, name := range h.Rows {
		if r%labelStride(7, rowHeight) != 0 {
			continue
		}
		fmt.Fprintf(&b, `<text x="%g" y="%.1f" text-anchor="end" font-size="%.1f">%s</text>`,
			edge-6, heatTop+rowHeight*(float64(r)+.5)+min(4, rowHeight*.4), min(12, max(rowHeight, 5)),
			html.EscapeString(elideMiddle(name, maxNameWidth)))
	}
	baseY := heatTop + rowHeight*float64(rows)
	for c, name := range h.Columns {
		if c%labelStride(maxNameLength(h.Columns)*min(12, max(side*.6, 5))*.6, side) != 0 {
			continue
		}
		fmt.Fprintf(&b, `<text x="%.1f" y="%.1f" text-anchor="middle" font-size="%.1f">%s</text>`,
			edge+side*(float64(c)+.5), baseY+14, min(12, max(side*.6, 5)), html.EscapeString(name))
	}
	fmt.Fprintf(&b, `<text x="%.1f" y="%.1f" text-anchor="middle">%s</text>`,
		edge+side*float64(columns)/2, baseY+32, html.EscapeString(h.XLabel))
	drawYLabel(&b, h.YLabel, baseY)
	return frame(h.Title, edge, width, high, b.String())
}

// namesMargin returns the width of the margin that holds the y label and the rows' names.
func namesMargin(rows []string) float64 {
	return max(heatLeft, 26+min(widest(rows), maxNameWidth))
}

// drawYLabel draws an upright label beside the rows, which end at baseY. It may reach from the
// title to the x label.
func drawYLabel(b *strings.Builder, label string, baseY float64) {
	const from = heatTop - 10
	to := baseY + bottom
	label = elideMiddle(label, to-from)
	fmt.Fprintf(b, `<text transform="translate(12 %.1f) rotate(-90)" text-anchor="middle">%s</text>`,
		max((heatTop+baseY)/2, from+textWidth(label)/2), html.EscapeString(label))
}

// cell draws one cell, with a tooltip.
func (h Heatmap) cell(b *strings.Builder, r, c int, edge, side, rowHeight, share float64) {
	format := h.Format
	if format == "" {
		format = "%g"
	}
	words := fmt.Sprintf("%s %s, %s %s: "+format, h.YLabel, nameOf(h.Rows, r), h.XLabel,
		nameOf(h.Columns, c), h.Cells[r][c])
	fmt.Fprintf(b, `<rect class="k0" x="%.2f" y="%.2f" width="%.2f" height="%.2f" fill-opacity="%.3f"><title>%s</title></rect>`,
		edge+side*float64(c), heatTop+rowHeight*float64(r), side, rowHeight, share,
		html.EscapeString(words))
}

// labelStride returns n such that labelling every n-th cell avoids overlaps. Its arguments are the
// space that a label needs and the side length of a cell.
func labelStride(room, side float64) int { return max(1, int(math.Ceil(room/side))) }

// maxNameLength returns the length of the longest name in characters, plus one.
func maxNameLength(names []string) float64 {
	n := 0
	for _, name := range names {
		n = max(n, utf8.RuneCountInString(name)+1)
	}
	return float64(n)
}

func nameOf(names []string, i int) string {
	if i < len(names) && names[i] != "" {
		return names[i]
	}
	return fmt.Sprint(i + 1)
}

// extent returns the values for the lightest and the darkest shade. The last result is false if the
// heat map has no values.
func (h Heatmap) extent() (low, high float64, any bool) {
	high = math.Inf(-1)
	for _, cells := range h.Cells {
		for _, v := range cells {
			if drawable(v) {
				low, high, any = min(low, v), max(high, v), true
			}
		}
	}
	return low, widen(low, high, 1e-3), any
}
