package partition

import (
	"cmp"
	"fmt"
	"slices"

	"choir.example/internal/present/plot"
)

// Picture shows which node has which examples. Its JSON form is part of results.
type Picture struct {
	Examples []int `json:"examples"` // number of examples of each node
	// number by node and class; nil if examples have no label
	Labels [][]int `json:"labels,omitempty"`

	// name of the label, such as purchase; may be empty
	Label   string   `json:"label,omitempty"`
	Classes []string `json:"classes,omitempty"` // names of the classes; nil: numbers

	// column by which examples were dealt; empty if none, or if its values have no names
	Column string   `json:"column,omitempty"`
	Values []string `json:"values,omitempty"` // value of each node's examples in Column
}

// NewPicture counts the examples of parts.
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

// Spread says how much nodes differ.
type Spread struct {
	Least, Median, Most int // examples of a node
	// mean number of labels that a node has; 0 without labels
	Labels float64
}

// Spread summarises the picture.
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

// The most rows and columns in a picture.
const maxPictureNodes, maxPictureLabels = 60, 40

// SVG draws the picture: a bar for each node, with a piece for each label. If there are many
// labels, it draws a table with a row for each node and a column for each label, darker for more
// examples. If there are more than 60 nodes it shows 60 of them, evenly spaced. If there are more
// than 40 labels, several share a column.
func (p Picture) SVG() string {
	if len(p.Labels) == 0 || len(p.Labels[0]) <= plot.NumColours {
		return p.drawBars().SVG()
	}
	return p.drawHeatmap().SVG()
}

// drawBars draws few labels, or none.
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

// Commonest returns the label with the most examples, and its share. The share is 0 without labels.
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

// rows returns the nodes that fit into the picture, and their captions.
func (p Picture) rows() (title, y string, names []string, nodes []int) {
	title, y = "who holds what", "node"
	if len(p.Values) > 0 {
		y = "node and " + p.Column
	}
	all := len(p.Examples)
	if all > maxPictureNodes {
		title = fmt.Sprintf("who holds what: %d of %d nodes", maxPictureNodes, all)
	}
	shown := min(all, maxPictureNodes)
	for i := range shown {
		node := i * all / shown
		names, nodes = append(names, p.nodeCaption(node)), append(nodes, node)
	}
	return title, y, names, nodes
}

// drawHeatmap draws many labels.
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

// nodeCaption returns a node's caption: its number, and the value that its examples have.
func (p Picture) nodeCaption(node int) string {
	if node < len(p.Values) {
		return fmt.Sprintf("%d %s", node+1, p.Values[node])
	}
	return fmt.Sprint(node + 1)
}

// columnNames returns the labels from 0, or ranges if several share a column.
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
