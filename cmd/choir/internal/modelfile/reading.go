package modelfile

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/internal/modelimport"
	"choir.example/internal/workflow/parity"
	"choir.example/model"
)

// probedBytes bounds the work of reading: the file's size times the number of its imports.
const probedBytes = 256 << 20

// reading finds out what a file takes by position. It imports the file again with other names in
// the schema: if the model stays the same, the names did not count. What is too costly to try, or
// cannot be tried, counts as taken by position.
func reading(path string, from model.ONNXSource, m *model.Model) parity.InputMapping {
	r := parity.InputMapping{Codes: from.Codes, Converted: IsONNX(path),
		XGBoost: boosterKind(path) == modelimport.XGBoost}
	if m.Schema.Image != nil {
		return r
	}
	size, left := int64(probedBytes), int64(probedBytes)
	if info, err := os.Stat(path); err == nil {
		size = max(info.Size(), 4*int64(len(m.Params)))
	}
	ignores := func(columns []schemas.Column, codes []string) bool {
		schema, other := *from.Schema, from
		schema.Columns, other.Schema, other.Codes = columns, &schema, codes
		if left -= size; left < 0 || schema.Validate() != nil {
			return true
		}
		again, err := readONNX(path, other)
		return err == nil && slices.Equal(again.Params, m.Params)
	}
	r.ByPosition = ignores(renamed(from.Schema, from.Codes))
	for i, c := range from.Schema.Columns {
		if len(c.Categories) < 2 || c.Name == from.Schema.Label || c.Part != "" {
			continue
		}
		columns := slices.Clone(from.Schema.Columns)
		columns[i].Categories = slices.Concat(c.Categories[1:], c.Categories[:1])
		if ignores(columns, from.Codes) {
			r.ByIndex = append(r.ByIndex, c.Name)
		}
	}
	return r
}

// renamed returns the columns, in which each input has the name of the next, and codes to match.
func renamed(s *schemas.Schema, codes []string) ([]schemas.Column, []string) {
	columns, codes := slices.Clone(s.Columns), slices.Clone(codes)
	var inputs []int
	for i, c := range columns {
		if c.Feature() && c.Name != s.Label {
			inputs = append(inputs, i)
		}
	}
	names := map[string]string{}
	for k, i := range inputs {
		columns[i].Name = s.Columns[inputs[(k+1)%len(inputs)]].Name
		names[s.Columns[i].Name] = columns[i].Name
	}
	for i, name := range codes {
		codes[i] = names[name]
	}
	return columns, codes
}

// warnOfScaling warns of a pipeline that scales numbers for trees. The converter rounds otherwise
// than scikit-learn. That shows only at a threshold, so answers to other rows do not rule it out.
func warnOfScaling(w io.Writer, path string, s *schemas.Schema) {
	if s.Inputs() != schemas.InputsRawNaN || !IsONNX(path) {
		return
	}
	file, _ := readAtMost(path, model.MaxONNX) // the import has read it
	before, _, _ := bytes.Cut(file, []byte("TreeEnsemble"))
	// A node's operator is its field 4, with a length.
	if !bytes.Contains(before, []byte("\x22\x06Scaler")) &&
		!bytes.Contains(before, []byte("\x22\x03Mul")) {
		return
	}
	var numbers []string
	for _, c := range s.Columns {
		if c.Kind == schemas.Numeric && c.Name != s.Label {
			numbers = append(numbers, c.Name)
		}
	}
	if numbers != nil {
		fmt.Fprintf(w, "warning: %s: a scaler before trees rounds otherwise in ONNX, so a value right "+
			"at a threshold may go the other way; trees need no scaler\n", parity.FormatColumns(numbers))
	}
}
