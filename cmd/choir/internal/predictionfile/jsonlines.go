package predictionfile

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"choir.example/internal/data/dialects"
	"choir.example/internal/encoding/jsonvalue"
	"choir.example/model/task"
)

// jsonLinesFormat writes one JSON object per row.
type jsonLinesFormat struct {
	usedNames nameSet
	header    []string // JSON key for each input column
	keys      []string // JSON key for each output, then the key for errors
}

func (j *jsonLinesFormat) Append(
	b []byte, layout dialects.Layout, rows []Row, outputs []task.Tensor,
) []byte {
	if j.keys == nil {
		j.header = uniqueNames(layout.Header)
		j.keys = outputKeys(maps.Clone(j.usedNames), outputs)
	}
	answered := 0
	for _, row := range rows {
		keys := j.keys
		b = append(b, '{')
		if layout.JSON {
			b, keys = j.appendObject(b, row, outputs)
		} else {
			for i, cell := range fitToWidth(row, len(j.header), layout.Separator) {
				b = append(jsonvalue.AppendString(appendKey(b, j.header[i]), cell), ',')
			}
		}
		for i := range outputs {
			b = appendKey(b, keys[i])
			if row.Error == "" {
				b = append(appendValues(b, &outputs[i], answered), ',')
			} else {
				b = append(b, "null,"...)
			}
		}
		if row.Error == "" {
			answered++
		} else {
			b = append(jsonvalue.AppendString(appendKey(b, keys[len(outputs)]), row.Error), ',')
		}
		b = append(b[:len(b)-1], '}', '\n')
	}
	return b
}

// uniqueNames makes column names unique by appending the column number to empty and duplicate
// names.
func uniqueNames(header []string) (keys []string) {
	for i, name := range header {
		if name == "" || slices.Contains(keys, name) {
			name = fmt.Sprintf("%s#%d", name, i+1)
		}
		keys = append(keys, name)
	}
	return keys
}

func outputKeys(taken nameSet, outputs []task.Tensor) (keys []string) {
	for _, o := range outputs {
		keys = append(keys, taken.unique(o.Name))
	}
	return append(keys, taken.unique(errorColumn))
}

// appendObject appends the fields of a JSON input row to b. It also returns the keys to use for the
// predictions, chosen so that they do not collide with those fields. A line that is not a JSON
// object is written as a string under the key "line".
func (j *jsonLinesFormat) appendObject(
	b []byte, row Row, outputs []task.Tensor,
) ([]byte, []string) {
	if len(row.Cells) == 0 {
		return b, j.keys
	}
	text := strings.TrimSpace(strings.ToValidUTF8(row.Cells[0], "\ufffd"))
	if row.Error != "" && (!strings.HasPrefix(text, "{") || !json.Valid([]byte(text))) {
		return append(jsonvalue.AppendString(appendKey(b, "line"), text), ','), j.keys
	}
	// A row from a pretty-printed JSON array spans several lines. Compact it, because the output
	// has one line per row.
	if strings.ContainsAny(text, "\r\n") {
		var line bytes.Buffer
		_ = json.Compact(&line, []byte(text)) // cannot fail: the JSON is valid
		text = line.String()
	}
	if members := strings.TrimSpace(text[1 : len(text)-1]); members != "" {
		b = append(append(b, members...), ',')
	}
	if !slices.ContainsFunc(j.keys, func(key string) bool { return strings.Contains(text, key) }) {
		return b, j.keys
	}
	var own map[string]json.RawMessage
	_ = json.Unmarshal([]byte(text), &own) // cannot fail: text is a JSON object
	taken := maps.Clone(j.usedNames)
	for key := range own {
		taken.add(key)
	}
	return b, outputKeys(taken, outputs)
}

// appendValues appends one row's part of a model output to b as JSON. It writes a single value if
// the output's Width is 0, and an array otherwise.
func appendValues(b []byte, o *task.Tensor, row int) []byte {
	if o.Width == 0 {
		return appendValue(b, o, row)
	}
	b = append(b, '[')
	for k := range o.Width {
		b = append(appendValue(b, o, row*o.Width+k), ',')
	}
	return append(b[:len(b)-1], ']')
}

func appendValue(b []byte, o *task.Tensor, i int) []byte {
	switch {
	case len(o.Texts) > 0:
		return jsonvalue.AppendString(b, o.Texts[i])
	case len(o.Flags) > 0:
		return strconv.AppendBool(b, o.Flags[i])
	}
	return appendNumber(b, o.Numbers[i])
}

func appendKey(b []byte, key string) []byte { return append(jsonvalue.AppendString(b, key), ':') }
