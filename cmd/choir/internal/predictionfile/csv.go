package predictionfile

import (
	"bytes"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/text/encoding"

	"choir.example/internal/data/charset"
	"choir.example/internal/data/dialects"
	"choir.example/model/task"
)

// csvFormat writes CSV.
type csvFormat struct {
	usedNames nameSet
	classes   []string

	layout        dialects.Layout
	headerWritten bool
	// forceUTF8 is true if the output must be UTF-8, because the input file's encoding cannot
	// represent the class names.
	forceUTF8 bool
}

func (t *csvFormat) Append(
	b []byte, layout dialects.Layout, rows []Row, outputs []task.Tensor,
) []byte {
	t.layout = layout
	start, answered := len(b), 0
	if !t.headerWritten {
		t.headerWritten, b = true, t.appendHeader(b, outputs)
	}
	for _, row := range rows {
		for _, cell := range fitToWidth(row, len(layout.Header), layout.Separator) {
			b = t.appendCell(b, cell)
		}
		for i := range outputs {
			o := &outputs[i]
			for k, width := 0, max(o.Width, 1); k < width; k++ {
				if row.Error == "" {
					b = t.appendOutput(b, o, answered*width+k)
				} else {
					b = t.appendCell(b, "")
				}
			}
		}
		if row.Error == "" {
			answered++
		}
		b = t.endLine(t.appendCell(b, row.Error))
	}
	if e := charset.Get(layout.Encoding); e != nil && !t.forceUTF8 {
		// The conversion cannot fail, because characters that the encoding lacks are replaced.
		text, _ := encoding.ReplaceUnsupported(e.NewEncoder()).Bytes(b[start:])
		b = append(b[:start], text...)
	}
	return b
}

func (t *csvFormat) appendHeader(b []byte, outputs []task.Tensor) []byte {
	if e := charset.Get(t.layout.Encoding); e != nil {
		_, err := e.NewEncoder().String(strings.Join(t.classes, ""))
		t.forceUTF8 = err != nil
	}
	if t.layout.Mark || t.forceUTF8 {
		b = append(b, "\ufeff"...)
	}
	if t.layout.Declared {
		b = t.endLine(append(b, 's', 'e', 'p', '=', t.layout.Separator, t.layout.Separator))
	}
	for _, name := range t.layout.Header {
		b = t.appendCell(b, name)
	}
	for _, o := range outputs {
		for _, name := range t.columns(o) {
			b = t.appendCell(b, t.usedNames.unique(name))
		}
	}
	return t.endLine(t.appendCell(b, t.usedNames.unique(errorColumn)))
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

// endLine replaces the separator after the last cell with a line ending.
func (t *csvFormat) endLine(b []byte) []byte {
	b = b[:len(b)-1]
	if t.layout.CRLF {
		b = append(b, '\r')
	}
	return append(b, '\n')
}

// appendOutput appends element i of a model output to b as a CSV cell, followed by a separator.
func (t *csvFormat) appendOutput(b []byte, o *task.Tensor, i int) []byte {
	start := len(b)
	switch {
	case len(o.Texts) > 0:
		return t.appendCell(b, o.Texts[i])
	case len(o.Flags) > 0:
		return append(strconv.AppendBool(b, o.Flags[i]), t.layout.Separator)
	}
	b = appendNumber(b, o.Numbers[i])
	if point := bytes.IndexByte(b[start:], '.'); point >= 0 && t.layout.DecimalComma {
		b[start+point] = ','
		if t.layout.Separator == ',' {
			b = append(slices.Insert(b, start, '"'), '"')
		}
	}
	return append(b, t.layout.Separator)
}

// appendCell appends a text cell and a separator. It quotes the cell if necessary, and escapes
// spreadsheet formulas.
func (t *csvFormat) appendCell(b []byte, text string) []byte {
	if isFormula(text) {
		text = "'" + text
	}
	separator := t.layout.Separator
	for i := range len(text) {
		if c := text[i]; c == separator || c == '"' || c == '\n' || c == '\r' {
			b = append(append(b, '"'), strings.ReplaceAll(text, `"`, `""`)...)
			return append(b, '"', separator)
		}
	}
	return append(append(b, text...), separator)
}

// amountPattern matches a signed number in any supported number format, such as -1.249,50 €.
var amountPattern = regexp.MustCompile(`^[+-]\p{Sc}?(\d{1,3}([ .,'\x{a0}\x{202f}]\d{3})+([.,]\d*)?|` +
	`\d+([.,]\d*)?|[.,]\d+)([eE][+-]?\d+)?([ \x{a0}]?[%\p{Sc}])?$`)

// isFormula reports whether a spreadsheet might evaluate the cell as a formula. It ignores leading
// spaces, because some spreadsheets trim them.
func isFormula(text string) bool {
	if text = strings.TrimLeft(text, " \n"); text == "" {
		return false
	}
	switch text[0] {
	case '=', '@', '\t', '\r':
		return true
	case '+', '-':
		return !isDecimal(text[1:]) && !amountPattern.MatchString(strings.TrimRight(text, " "))
	}
	return false
}

// isDecimal reports whether text consists of digits and at most one point or comma. This quick test
// saves matching most numbers against the regular expression amountPattern.
func isDecimal(text string) bool {
	signs := 0
	for i := range len(text) {
		if c := text[i]; c == '.' || c == ',' {
			signs++
		} else if c < '0' || c > '9' {
			return false
		}
	}
	return signs <= 1 && len(text) > signs
}
