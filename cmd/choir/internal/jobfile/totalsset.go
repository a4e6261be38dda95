package jobfile

import (
	"bytes"
	"encoding/csv"
	"math/rand/v2"

	"choir.example/internal/data/datasets"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/totals"
	"choir.example/internal/encoding/csvwriter"
)

// sumLines rewrites a public set of lines as their totals. Zeros and features make those larger
// than the file, so it keeps a random sample of at most limit bytes.
func sumLines(
	set *bytes.Buffer, path string, s *schemas.Schema, lines []schemas.Row, limit int,
) error {
	examples, _, err := new(datasets.FileHistory).Sum(s, path, lines, nil)
	if err != nil {
		return err
	}
	records, err := csv.NewReader(set).ReadAll() // empties the buffer
	if err != nil {
		return err
	}
	out, cells := csvwriter.Verbatim(set), records[0]
	var formats []func(schemas.Row) string
	for field := range cells {
		formats = append(formats, cellFormat(s, field, records, lines))
	}
	_ = out.Write(cells) // writing to a buffer cannot fail
	out.Flush()
	for _, i := range rand.New(rand.NewPCG(0, 0)).Perm(len(examples)) {
		for field, format := range formats {
			cells[field] = format(examples[i])
		}
		size := set.Len()
		_ = out.Write(cells)
		out.Flush()
		if set.Len() > limit {
			set.Truncate(size)
			break
		}
	}
	return nil
}

// cellFormat returns the function that writes one field of a total. `records` holds the header, and
// then the cells of each line.
func cellFormat(
	s *schemas.Schema, field int, records [][]string, lines []schemas.Row,
) func(schemas.Row) string {
	c := &s.Columns[schemas.FieldIndex(s, records[0][field])]
	from, to := s.Place(c.Name)
	switch {
	case c.Kind == schemas.Key || c.Owner:
		numbers := runningNumbers{}
		return func(row schemas.Row) string { return numbers.of(row[from]) }
	case c.Hashed: // only the lines have the original text
		texts := map[uint64]string{}
		for i, line := range lines {
			texts[totals.HashOf(line[from:to])] = records[i+1][field]
		}
		return func(row schemas.Row) string { return texts[totals.HashOf(row[from:to])] }
	}
	return func(row schemas.Row) string { return schemas.ToText(c, row[from:to]) }
}
