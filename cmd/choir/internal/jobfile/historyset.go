package jobfile

import (
	"bytes"
	"encoding/csv"
	"errors"
	"io"
	"math"
	"strconv"

	"choir.example/internal/data/datasets"
	"choir.example/internal/data/dialects"
	"choir.example/internal/data/readers"
	"choir.example/internal/data/schemas"
	"choir.example/internal/encoding/csvwriter"
)

// fillHistory rewrites a public set in canonical CSV with its history features, which coordinators
// do not compute. Unless `unlabelled` is set, it drops the rows without a final label.
//
// Entity ids must not leave this machine. They become running numbers rather than empty cells,
// because an owner may be required, and groups and sequences must stay apart.
func fillHistory(
	set *bytes.Buffer, path string, s *schemas.Schema, unlabelled bool, limit int,
) error {
	text, rows := bytes.Clone(set.Bytes()), map[int]schemas.Row{}
	how := readers.CSV{Numbers: dialects.NumbersPoint, Unlabelled: true, AsIs: true}
	var all []schemas.Row
	lines := datasets.ForLines(s)
	_, err := how.Read(bytes.NewReader(text), path, lines, func(line int, row schemas.Row) error {
		rows[line], all = row, append(all, row)
		return nil
	})
	if err != nil {
		return err
	}
	if datasets.AreLines(s, all) {
		return sumLines(set, path, s, all, limit)
	}
	waiting, err := new(datasets.FileHistory).Fill(s, path, all, nil)
	if err != nil {
		return err
	}
	set.Reset()
	in, out := csv.NewReader(bytes.NewReader(text)), csvwriter.Verbatim(set)
	defer out.Flush()
	header, err := in.Read()
	places, numbers := schemas.Places(s), runningNumbers{}
	for cells := header; err == nil; cells, err = in.Read() {
		line, _ := in.FieldPos(0)
		row := rows[line]
		if line > 1 && (row == nil || !unlabelled && waiting(row)) {
			continue
		}
		for i := 0; row != nil && i < len(header); i++ {
			k := schemas.FieldIndex(s, header[i])
			switch c, value := &s.Columns[k], row[places[k]]; {
			case c.FromHistory, c.Name == s.Label && s.Problem() == schemas.Totals:
				cells[i] = schemas.ToText(c, []float64{value})
			case cells[i] != "" && schemas.NamesEntity(s, c.Name):
				cells[i] = numbers.of(value)
			}
		}
		_ = out.Write(cells) // writing to a buffer cannot fail
	}
	if errors.Is(err, io.EOF) {
		return nil
	}
	return err
}

// runningNumbers numbers the hashes of ids from 1.
type runningNumbers map[float64]int

func (n runningNumbers) of(hash float64) string {
	if math.IsNaN(hash) {
		return ""
	}
	if n[hash] == 0 {
		n[hash] = len(n) + 1
	}
	return strconv.Itoa(n[hash])
}
