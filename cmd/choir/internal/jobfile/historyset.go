package jobfile

import (
	"bytes"
	"encoding/csv"
	"errors"
	"io"
	"maps"
	"slices"
	"strconv"

	"choir.example/internal/data/datasets"
	"choir.example/internal/data/dialects"
	"choir.example/internal/data/readers"
	"choir.example/internal/data/readers/parse"
	"choir.example/internal/data/schemas"
)

// fillHistory rewrites a public set in canonical CSV with its history features, which coordinators
// do not compute. Unless `unlabelled` is set, it drops the rows without a final label.
//
// Entity ids must not leave this machine. They become running numbers rather than empty cells,
// because an owner may be required, and groups and sequences must stay apart.
func fillHistory(set *bytes.Buffer, path string, s *schemas.Schema, unlabelled bool) error {
	text, rows := bytes.Clone(set.Bytes()), map[int]schemas.Row{}
	how := readers.CSV{Numbers: dialects.NumbersPoint, Unlabelled: true, AsIs: true}
	_, err := how.Read(bytes.NewReader(text), path, s, func(line int, row schemas.Row) error {
		rows[line] = row
		return nil
	})
	if err != nil {
		return err
	}
	waiting, err := new(datasets.FileHistory).Fill(s, path, slices.Collect(maps.Values(rows)), nil)
	if err != nil {
		return err
	}
	set.Reset()
	in, out := csv.NewReader(bytes.NewReader(text)), csv.NewWriter(set)
	defer out.Flush()
	header, err := in.Read()
	places, numbers := schemas.Places(s), map[float64]int{}
	for cells := header; err == nil; cells, err = in.Read() {
		line, _ := in.FieldPos(0)
		row := rows[line]
		if line > 1 && (row == nil || !unlabelled && waiting(row)) {
			continue
		}
		for i := 0; row != nil && i < len(header); i++ {
			k := schemas.FieldIndex(s, header[i])
			switch c, value := &s.Columns[k], row[places[k]]; {
			case c.FromHistory:
				cells[i] = schemas.ToText(c, []float64{value})
			case cells[i] != "" && parse.NamesEntity(s, c.Name):
				if numbers[value] == 0 {
					numbers[value] = len(numbers) + 1
				}
				cells[i] = strconv.Itoa(numbers[value])
			}
		}
		_ = out.Write(cells) // writing to a buffer cannot fail
	}
	if errors.Is(err, io.EOF) {
		return nil
	}
	return err
}
