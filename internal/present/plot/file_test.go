package plot

import (
	"encoding/xml"
	"errors"
	"io"
	"strings"
	"testing"
)

// A file is XML in the SVG namespace, with literal colours and a size.
func TestFile(t *testing.T) {
	c := Chart{Title: `a > b & "c"`, Marks: []Mark{{2, "x"}}, Levels: []Level{{"l", 1}}}
	for range 10 {
		c.Lines = append(c.Lines, Line{Name: "n", X: []float64{1, 2, 3}, Y: []float64{1, 2, 3}})
	}
	file := File(c.SVG())
	d := xml.NewDecoder(strings.NewReader(file))
	for first := true; ; {
		token, err := d.Token()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			t.Fatalf("%v\n%s", err, file)
		}
		if start, ok := token.(xml.StartElement); ok && first {
			first = false
			if start.Name != (xml.Name{Space: "http://www.w3.org/2000/svg", Local: "svg"}) {
				t.Errorf("it begins with %v", start.Name)
			}
		}
	}
	for _, want := range []string{".s0{stroke:#0b6e99}", ".k7{fill:#475569}",
		` width="400" height="`} {
		if !strings.Contains(file, want) {
			t.Errorf("the file lacks %s", want)
		}
	}
	if strings.Contains(file, "var(") || strings.Contains(file, "height:auto") {
		t.Errorf("the file has CSS that only browsers know:\n%s", file)
	}
}

func TestFileFitsLongNamesAndSmallValues(t *testing.T) {
	line := Line{Name: strings.Repeat("n", 60), X: []float64{1, 2}, Y: []float64{1e-8, 2e-8}}
	file := File(Chart{Lines: []Line{line}}.SVG())
	if strings.Count(file, "nnn</text>") != 2 || !strings.Contains(file, ">2e-8<") {
		t.Error(file)
	}
}
