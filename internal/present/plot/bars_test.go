package plot

import (
	"encoding/xml"
	"errors"
	"io"
	"math"
	"strings"
	"testing"
)

// Each row has a bar whose segments are proportional to their values. Special characters in labels
// are escaped.
func TestBars(t *testing.T) {
	svg := Bars{
		Title: "who holds <what>", XLabel: "examples", YLabel: "node", Parts: []string{"no", "yes"},
		Rows:  []string{"1 Ulm", "2"},
		Cells: [][]float64{{100, 50}, {0, 150}},
	}.SVG()
	d := xml.NewDecoder(strings.NewReader(svg))
	widths := map[string]string{}
	for {
		token, err := d.Token()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			t.Fatalf("%v in\n%s", err, svg)
		}
		if e, ok := token.(xml.StartElement); ok && e.Name.Local == "rect" {
			at := map[string]string{}
			for _, a := range e.Attr {
				at[a.Name.Local] = a.Value
			}
			if at["height"] != "10" { // skip the legend
				widths[at["class"]+" "+at["y"]] = at["width"]
			}
		}
	}
	if len(widths) != 3 || widths["k0 35.80"] != "209.33" || widths["k1 35.80"] != "104.67" ||
		widths["k1 53.80"] != "314.00" {
		t.Errorf("pieces %v", widths)
	}
	if !strings.Contains(svg, "who holds &lt;what&gt;") ||
		!strings.Contains(svg, "<title>node 1 Ulm, yes: 50</title>") {
		t.Error(svg)
	}
	for _, empty := range []Bars{{}, {Rows: []string{"1"}, Cells: [][]float64{{0, math.NaN()}}}} {
		if svg := empty.SVG(); strings.Contains(svg, "NaN") || strings.Contains(svg, "Inf") {
			t.Errorf("%+v: %s", empty, svg)
		}
	}
}
