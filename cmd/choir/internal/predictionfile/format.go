// Package predictionfile formats the output of batch prediction: each input row followed by its
// predictions. The output is either CSV in the same dialect as the input, or JSON lines. New
// returns the Format for an input file.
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

// Row is a row of the input file.
type Row struct {
	Cells []string // the row's raw CSV cells, or a single line of JSON
	Error string   // why the row has no prediction; empty on success
}

// Format encodes rows and their predictions as text. It is not safe for concurrent use.
type Format interface {
	// Append appends the encoded rows to b, preceded by a header on the first call. `outputs` holds
	// the predictions for the rows that have no error. Its tensors must have the same names and
	// widths in every call. The character encoding in `layout` may change from ASCII to another
	// encoding between calls.
	Append(b []byte, layout dialects.Layout, rows []Row, outputs []task.Tensor) []byte
}

// New returns the output format for an input file with the given layout. `classes` lists the
// label's classes. `reserved` lists names that prediction columns must not use, in addition to the
// input file's column names.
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

// errorColumn is the name of the column that explains why a row has no prediction.
const errorColumn = "error"

// nameSet is a set of column names that ignores case and surrounding white space.
type nameSet map[string]bool

func normalizeName(name string) string { return strings.ToLower(strings.TrimSpace(name)) }

func (n nameSet) add(name string) { n[normalizeName(name)] = true }

// unique returns a column name that is not yet in the set, and adds it to the set. If the given
// name is already taken, unique adds the prefix "predicted_" and, if necessary, a number.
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

// fitToWidth pads or truncates a row's cells to width columns. For a bad row, the extra cells are
// joined into the last cell, so that no data is lost and the predictions stay in their columns.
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

// appendNumber appends a number at full precision. It uses an exponent only where encoding/json
// would.
func appendNumber(b []byte, x float64) []byte {
	if size := math.Abs(x); size != 0 && (size < 1e-6 || size >= 1e21) {
		return strconv.AppendFloat(b, x, 'e', -1, 64)
	}
	return strconv.AppendFloat(b, x, 'f', -1, 64)
}
