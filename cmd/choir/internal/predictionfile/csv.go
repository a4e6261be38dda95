package predictionfile

import (
	"bytes"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/text/encoding"

	"choir.example/internal/data/charset"
	"choir.example/internal/data/dialects"
	"choir.example/internal/encoding/csvwriter"
	"choir.example/model/task"
)

// csvFormat writes CSV.
type csvFormat struct {
	usedNames nameSet
	classes   []string

	layout dialects.Layout
	text   bytes.Buffer      // the lines of one call of Append, in UTF-8
	out    *csvwriter.Writer // writes to text; nil until the header is written
	// forceUTF8 is true if the output must be UTF-8, because the input file's encoding cannot
	// represent the class names.
	forceUTF8 bool
}

func (t *csvFormat) Append(
	b []byte, layout dialects.Layout, rows []Row, outputs []task.Tensor,
) []byte {
	t.layout = layout
	t.text.Reset()
	if t.out == nil {
		t.out = csvwriter.NewSeparated(&t.text, rune(layout.Separator))
		t.writeHeader(outputs)
	}
	var cells []string
	answered := 0
	for _, row := range rows {
		cells = append(cells[:0], fitToWidth(row, len(layout.Header), layout.Separator)...)
		for i := range outputs {
			width := max(outputs[i].Width, 1)
			for k := range width {
				cell := ""
				if row.Error == "" {
					cell = t.cell(&outputs[i], answered*width+k)
				}
				cells = append(cells, cell)
			}
		}
		if row.Error == "" {
			answered++
		}
		cells = append(cells, row.Error)
		t.writeRow(cells)
	}
	t.out.Flush()
	text := t.text.Bytes()
	if e := charset.Get(layout.Encoding); e != nil && !t.forceUTF8 {
		// The conversion cannot fail, because characters that the encoding lacks are replaced.
		text, _ = encoding.ReplaceUnsupported(e.NewEncoder()).Bytes(text)
	}
	return append(b, text...)
}

func (t *csvFormat) writeHeader(outputs []task.Tensor) {
	if e := charset.Get(t.layout.Encoding); e != nil {
		_, err := e.NewEncoder().String(strings.Join(t.classes, ""))
		t.forceUTF8 = err != nil
	}
	if t.layout.Mark || t.forceUTF8 {
		t.text.WriteString("\ufeff")
	}
	if t.layout.Declared {
		fmt.Fprintf(&t.text, "sep=%c", t.layout.Separator)
		t.endLine()
	}
	names := slices.Clone(t.layout.Header)
	for _, o := range outputs {
		for _, name := range t.columns(o) {
			names = append(names, t.usedNames.unique(name))
		}
	}
	t.writeRow(append(names, t.usedNames.unique(errorColumn)))
}

// columns returns the CSV column names for a model output.
func (t *csvFormat) columns(o task.Tensor) (all []string) {
	if o.Width == 0 {
		return []string{o.Name}
	}
	for k := range o.Width {
		switch {
		case o.Name == "probabilities" && o.Width == len(t.classes):
			all = append(all, "probability_"+t.classes[k])
		case o.Name == "window" && o.Width == 2:
			all = append(all, []string{"window_low", "window_high"}[k])
		default:
			all = append(all, fmt.Sprintf("%s_%d", strings.TrimSuffix(o.Name, "s"), k+1))
		}
	}
	return all
}

// writeRow writes the cells as one line.
func (t *csvFormat) writeRow(cells []string) {
	_ = t.out.Write(cells) // writing to a buffer cannot fail
	// The CRLF mode of encoding/csv would also change the line breaks inside of cells.
	if t.layout.CRLF {
		t.out.Flush()
		t.text.Truncate(t.text.Len() - 1)
		t.endLine()
	}
}

func (t *csvFormat) endLine() {
	if t.layout.CRLF {
		t.text.WriteByte('\r')
	}
	t.text.WriteByte('\n')
}

// cell formats element i of a model output.
func (t *csvFormat) cell(o *task.Tensor, i int) string {
	switch {
	case len(o.Texts) > 0:
		return o.Texts[i]
	case len(o.Flags) > 0:
		return strconv.FormatBool(o.Flags[i])
	}
	number := string(appendNumber(make([]byte, 0, 32), o.Numbers[i]))
	if t.layout.DecimalComma {
		return strings.Replace(number, ".", ",", 1)
	}
	return number
}
