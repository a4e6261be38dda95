package plot

import (
	"fmt"
	"slices"
	"strings"
)

// Line is a series of points, sorted by X. It breaks at a point that is not finite.
type Line struct {
	Name string // if empty, the line is omitted from the legend
	X, Y []float64
	End  bool // highlight the last point with a dot

	Dashed bool // draw the line dashed instead of solid

	Low, High []float64 // a band around Y, such as the spread over several seeds; may be nil
}

// segments returns the unbroken parts of the line.
func (l Line) segments() (all [][][2]float64) {
	for _, run := range drawableRuns(l.X, l.Y) {
		var points [][2]float64
		for _, i := range run {
			points = append(points, [2]float64{l.X[i], l.Y[i]})
		}
		all = append(all, points)
	}
	return all
}

// bands returns the outline of each unbroken part of the band: the upper edge from left to right,
// then the lower edge from right to left.
func (l Line) bands() (all [][][2]float64) {
	for _, run := range drawableRuns(l.X, l.Low, l.High) {
		var outline [][2]float64
		for _, i := range run {
			outline = append(outline, [2]float64{l.X[i], l.High[i]})
		}
		for _, i := range slices.Backward(run) {
			outline = append(outline, [2]float64{l.X[i], l.Low[i]})
		}
		all = append(all, outline)
	}
	return all
}

// drawableRuns returns the runs of consecutive indexes at which all columns can be drawn.
func drawableRuns(x []float64, columns ...[]float64) (runs [][]int) {
	broken := true
	for i := range x {
		lacks := func(c []float64) bool { return i >= len(c) || !drawable(c[i]) }
		switch {
		case lacks(x) || slices.ContainsFunc(columns, lacks):
			broken = true
		case broken:
			runs = append(runs, []int{i})
			broken = false
		default:
			runs[len(runs)-1] = append(runs[len(runs)-1], i)
		}
	}
	return runs
}

// drawBand draws the band. That of a lone point becomes a bar, because it has no width.
func (l Line) drawBand(b *strings.Builder, colour int, x, y scale) {
	const barWidth = 12.0
	for _, outline := range l.bands() {
		if len(outline) > 2 {
			fmt.Fprintf(b, `<polygon class="band k%d" points="%s"/>`, colour,
				positions(outline, x, y))
			continue
		}
		high := y.at(outline[0][1])
		low := y.at(outline[1][1])
		fmt.Fprintf(b, `<rect class="band k%d" x="%.1f" y="%.1f" width="%g" height="%.1f"/>`, colour,
			x.at(outline[0][0])-barWidth/2, high, barWidth, max(low-high, 0))
	}
}

// draw draws the line. A lone point gets a dot, because it would otherwise be invisible.
func (l Line) draw(b *strings.Builder, class string, colour int, x, y scale) {
	segments := l.segments()
	for i, points := range segments {
		fmt.Fprintf(b, `<polyline class="%s" points="%s"/>`, class, positions(points, x, y))
		if len(points) == 1 || l.End && i == len(segments)-1 {
			last := points[len(points)-1]
			fmt.Fprintf(b, `<circle class="k%d" cx="%.1f" cy="%.1f" r="3.5"/>`, colour, x.at(last[0]),
				y.at(last[1]))
		}
	}
}
