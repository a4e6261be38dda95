package datatest

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"choir.example/internal/data/infer"
	"choir.example/internal/data/readers"
	"choir.example/internal/data/schemas"
	"choir.example/internal/encoding/csvwriter"
)

// DraftOf infers a schema from text and then reads text with that schema. The test fails unless
// every row is valid.
func DraftOf(t *testing.T, text string, how readers.CSV) *infer.Draft {
	t.Helper()
	d, err := infer.FromReader(readers.Format(""), strings.NewReader(text), "visits.csv", how)
	if err != nil {
		t.Fatalf("infer schema from %.200q: %v", text, err)
	}
	rows := 0
	_, err = readers.Format("").Read(strings.NewReader(text), "visits.csv", d.Schema, how,
		func(int, schemas.Row) error { rows++; return nil })
	if err != nil || rows != d.Rows {
		t.Fatalf("%d of %d rows match schema %s: %v\n%.300s", rows, d.Rows, d.Schema.Encode(), err, text)
	}
	return d
}

// DraftFor infers a schema from the text, using the given options. It then reads the text with the
// inferred schema and format. The test fails unless every labelled row is valid.
func DraftFor(t *testing.T, text string, want infer.DraftOptions) *infer.Draft {
	t.Helper()
	d, err := infer.FromFile(readers.Format(""), strings.NewReader(text), "shop.csv",
		readers.CSV{}, want)
	if err != nil {
		t.Fatalf("infer schema from %.200q: %v", text, err)
	}
	rows := 0
	skipped, err := readers.Format("").Read(strings.NewReader(text), "shop.csv", d.Schema, d.How,
		func(int, schemas.Row) error { rows++; return nil })
	if err != nil || rows+skipped.NoOutcome+skipped.NoOwner != d.Rows-d.How.SkipBad {
		t.Fatalf("%d of %d rows match schema %.500s: %v", rows, d.Rows, d.Schema.Encode(), err)
	}
	return d
}

// MakeCSV returns the text of a CSV file. It generates each row by calling row with a seeded random
// number generator.
func MakeCSV(header string, rows int, row func(i int, r *rand.Rand) []any) string {
	var b strings.Builder
	b.WriteString(header + "\n")
	w, r := csvwriter.Verbatim(&b), rand.New(rand.NewPCG(4, 1))
	for i := range rows {
		var fields []string
		for _, v := range row(i, r) {
			fields = append(fields, fmt.Sprint(v))
		}
		_ = w.Write(fields) // writing to memory cannot fail
	}
	w.Flush()
	return b.String()
}

// Drafted returns the named column of the draft's schema, or the zero Column if the column is
// ignored.
func Drafted(d *infer.Draft, name string) schemas.Column {
	if i := schemas.ColumnIndex(d.Schema, name); i >= 0 {
		return d.Schema.Columns[i]
	}
	return schemas.Column{}
}

// Shown returns all the text that would appear in the file for an inferred schema. This includes
// the notes, the warnings and the descriptions of ignored columns.
func Shown(d *infer.Draft) string {
	text := fmt.Sprint(string(d.Schema.Encode()), d.Notes, d.Warnings)
	for _, c := range d.Ignored {
		text += c.Why
		if c.As != nil {
			text += string((&schemas.Schema{Columns: []schemas.Column{*c.As}}).Encode())
		}
	}
	return text
}
