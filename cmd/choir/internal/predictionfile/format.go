// Package predictionfile writes the rows of a file again, each with its answers: as CSV that is
// written like the file, or as JSON lines.
package predictionfile

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"choir.example/internal/data/dialects"
	"choir.example/model/task"
)

// Row is a row of the file.
type Row struct {
	Cells []string // as readers.Scoring has them
	Error string   // why it has no answer; empty if it has one
}

// Format turns rows into text. It is not safe for concurrent use.
type Format interface {
	// Append appends rows, after a header if they are the first. The outputs are for those without an
	// error; each call has the same names and widths. The layout's encoding may change from ASCII.
	Append(b []byte, layout dialects.Layout, rows []Row, outputs []task.Tensor) []byte
}

// New returns the format for a file. classes are the label's, and reserved are names that no answer
// gets, whether or not this file has them.
func New(layout dialects.Layout, asJSON bool, classes, reserved []string) Format {
	taken := nameSet{}
	for _, name := range slices.Concat(layout.Header, reserved) {
		taken.add(name)
	}
	if asJSON || layout.JSON {
		return &jsonLinesFormat{usedNames: taken}
	}
	return &csvFormat{usedNames: taken, classes: classes}
}

// errorColumn is the column that says why a row has no answer.
const errorColumn = "error"

// nameSet is a set of column names, in which case and padding do not matter.
type nameSet map[string]bool

func normalizeName(name string) string { return strings.ToLower(strings.TrimSpace(name)) }

func (n nameSet) add(name string) { n[normalizeName(name)] = true }

// unique returns a name for an answer that is not in the set yet, and adds it.
func (n nameSet) unique(name string) string {
	own := name
	for i := 1; n[normalizeName(own)]; i++ {
		own = "predicted_" + name
		if i > 1 {
			own += fmt.Sprint("_", i)
		}
	}
	n.add(own)
	return own
}

// fitToWidth returns a row's cells for a header of some width. The last cell of a bad row also gets
// those beyond it, so that nothing is lost and the answers stay in their columns.
func fitToWidth(row Row, width int, separator byte) []string {
	cells := row.Cells
	switch {
	case len(cells) < width:
		return slices.Concat(cells, make([]string, width-len(cells)))
	case len(cells) > width && row.Error != "":
		return append(cells[:width-1:width-1], strings.Join(cells[width-1:], string(separator)))
	}
	return cells[:width]
}

// appendNumber appends all digits of a number, with an exponent only where JSON would have one.
func appendNumber(b []byte, x float64) []byte {
	if size := math.Abs(x); size != 0 && (size < 1e-6 || size >= 1e21) {
		return strconv.AppendFloat(b, x, 'e', -1, 64)
	}
	return strconv.AppendFloat(b, x, 'f', -1, 64)
}
