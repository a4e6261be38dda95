package partition

import (
	"cmp"
	"fmt"
	"slices"

	"choir.example/internal/present/plot"
)

// Picture summarises how examples are distributed among nodes, for display. Its JSON form is
// included in results.
type Picture struct {
	Examples []int `json:"examples"` // number of examples on each node
	// Labels holds the number of examples by node and class. It is nil if the examples have no
	// label.
	Labels [][]int `json:"labels,omitempty"`

	// Label is the name of the label, such as purchase. It may be empty.
	Label   string   `json:"label,omitempty"`
	Classes []string `json:"classes,omitempty"` // class names; if nil, classes are shown by number

	// Column is the column that the examples were partitioned by. It is empty if there is none, or
	// if its values have no names.
	Column string   `json:"column,omitempty"`
	Values []string `json:"values,omitempty"` // each node's value in Column
}

// NewPicture counts each node's examples and labels, given the example indices of each node.
func NewPicture(parts [][]int32, x Examples) Picture {
	var p Picture
	for _, part := range parts {
		p.Examples = append(p.Examples, len(part))
		if x.Classes < 2 {
			continue
		}
		of := make([]int, x.Classes)
		for _, e := range part {
			of[x.Labels[e]]++
		}
		p.Labels = append(p.Labels, of)
	}
	return p
}

// Spread summarises how much the nodes' data differs.
type Spread struct {
	Least, Median, Most int // minimum, median and maximum number of examples per node
	// Labels is the mean number of distinct labels per node, or 0 if there are no labels.
	Labels float64
}

// Spread returns summary statistics of the number of examples and labels per node.
func (p Picture) Spread() Spread {
	if len(p.Examples) == 0 {
		return Spread{}
	}
	sizes := slices.Sorted(slices.Values(p.Examples))
	s := Spread{Least: sizes[0], Median: sizes[len(sizes)/2], Most: sizes[len(sizes)-1]}
	present := 0
	for _, of := range p.Labels {
		for _, n := range of {
			if n > 0 {
				present++
			}
		}
	}
	s.Labels = float64(present) / float64(max(len(p.Labels), 1))
	return s
}

// The maximum number of rows and columns in a chart.
const maxPictureNodes, maxPictureLabels = 60, 40

// SVG draws a stacked bar chart with one bar per node and one segment per label. If there are many
// labels, it draws a heat map instead, with one row per node and one column per label; darker cells
// have more examples. At most 60 nodes are shown, evenly spaced. If there are more than 40 labels,
// several labels share a column.
func (p Picture) SVG() string {
	if len(p.Labels) == 0 || len(p.Labels[0]) <= plot.NumColours {
		return p.drawBars().SVG()
	}
	return p.drawHeatmap().SVG()
}

// drawBars returns a bar chart of each node's examples. It is used if there are few labels or none.
func (p Picture) drawBars() plot.Bars {
	title, y, rows, nodes := p.rows()
	b := plot.Bars{Title: title, XLabel: "examples", YLabel: y, Rows: rows}
	for _, node := range nodes {
		cells := []float64{float64(p.Examples[node])}
		if len(p.Labels) > 0 {
			cells = nil
			for _, n := range p.Labels[node] {
				cells = append(cells, float64(n))
			}
		}
		b.Cells = append(b.Cells, cells)
	}
	if len(p.Labels) > 0 {
		for i := range p.Labels[0] {
			b.Parts = append(b.Parts, p.className(i))
		}
	}
	return b
}

// className returns the name of a class.
func (p Picture) className(i int) string {
	if i < len(p.Classes) {
		return p.Label + ": " + p.Classes[i]
	}
	return fmt.Sprintf("label %d", i)
}

// Commonest returns the most frequent label and the fraction of examples that have it. The fraction
// is 0 if there are no labels.
func (p Picture) Commonest() (name string, share float64) {
	if len(p.Labels) == 0 {
		return "", 0
	}
	of, all := make([]int, len(p.Labels[0])), 0
	for _, node := range p.Labels {
		for i, n := range node {
			of[i], all = of[i]+n, all+n
		}
	}
	i := slices.Index(of, slices.Max(of))
	return p.className(i), float64(of[i]) / float64(max(all, 1))
}

// rows returns the chart's title and y-axis label, and the captions and indices of the nodes to
// show.
func (p Picture) rows() (title, y string, names []string, nodes []int) {
	title, y = "examples per node", "node"
	if len(p.Values) > 0 {
		y = "node and " + p.Column
	}
	all := len(p.Examples)
	if all > maxPictureNodes {
		title = fmt.Sprintf("examples per node: %d of %d nodes", maxPictureNodes, all)
	}
	shown := min(all, maxPictureNodes)
	for i := range shown {
		node := i * all / shown
		names, nodes = append(names, p.nodeCaption(node)), append(nodes, node)
	}
	return title, y, names, nodes
}

// drawHeatmap returns a heat map of each node's examples per label. It is used if there are too
// many labels for a bar chart.
func (p Picture) drawHeatmap() plot.Heatmap {
	title, y, rows, nodes := p.rows()
	per := (len(p.Labels[0]) + maxPictureLabels - 1) / maxPictureLabels
	h := plot.Heatmap{Title: title, XLabel: cmp.Or(p.Label, "label"), YLabel: y,
		Format: "%.0f examples",
		Rows:   rows, Columns: columnNames(len(p.Labels[0]), per)}
	for _, node := range nodes {
		cells := make([]float64, len(h.Columns))
		for label, n := range p.Labels[node] {
			cells[label/per] += float64(n)
		}
		h.Cells = append(h.Cells, cells)
	}
	return h
}

// nodeCaption returns a node's caption: its number, followed by its value in the partition column,
// if any.
func (p Picture) nodeCaption(node int) string {
	if node < len(p.Values) {
		return fmt.Sprintf("%d %s", node+1, p.Values[node])
	}
	return fmt.Sprint(node + 1)
}

// columnNames returns the heat map's column headings: label numbers from 0, or ranges if several
// labels share a column.
func columnNames(labels, per int) (names []string) {
	for from := 0; from < labels; from += per {
		if per == 1 {
			names = append(names, fmt.Sprint(from))
		} else {
			names = append(names, fmt.Sprintf("%d–%d", from, min(from+per, labels)-1))
		}
	}
	return names
}
