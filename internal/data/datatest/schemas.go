// Package datatest provides schemas, files and helpers that are shared by the tests of the packages
// under internal/data.
package datatest

import (
	"encoding/binary"
	"errors"
	"io"
	"math"
	"slices"
	"strings"
	"sync"
	"testing"

	"choir.example/internal/data/readers"
	"choir.example/internal/data/samples"
	"choir.example/internal/data/schemas"
)

// VisitsJSON is a small schema with a column of each kind.
const VisitsJSON = `{"name":"visits","unit":"visit","label":"bought","ignore":["id"],"columns":[
	{"name":"age","kind":"numeric","min":-10,"max":90},
	{"name":"spent","kind":"numeric","max":1000,"longTail":true},
	{"name":"day","kind":"category","categories":["Mon","Tue","Wed"]},
	{"name":"member","kind":"boolean"},
	{"name":"shop","kind":"category","categories":["a","b"],"required":true},
	{"name":"bought","kind":"boolean"}]}`

// Visits returns the schema of VisitsJSON.
func Visits(t testing.TB) *schemas.Schema {
	t.Helper()
	s, err := schemas.ParseSchema([]byte(VisitsJSON))
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// EventsJSON is a schema that derives two sequences of purchased items from earlier rows: the last
// 3 items per user and the last 2 per shop.
const EventsJSON = `{"name":"events","unit":"purchase","label":"bought","columns":[
	{"name":"user","kind":"id","max":50,"required":true},
	{"name":"item","kind":"id","min":1,"max":99},
	{"name":"history","kind":"sequence","length":3,"max":99,"of":"item","by":"user"},
	{"name":"at","kind":"time"},
	{"name":"shop","kind":"id","min":1,"max":5},
	{"name":"latest","kind":"sequence","length":2,"max":200,"of":"item","by":"shop"},
	{"name":"bought","kind":"boolean"}]}`

// NoteJSON is a schema with a sequence that is read directly from the file, a text column, and an
// id label.
const NoteJSON = `{"name":"notes","unit":"note","label":"next","columns":[
	{"name":"past","kind":"sequence","length":4,"max":9,"required":true},
	{"name":"text","kind":"text","length":3,"buckets":1000,"words":1,"seed":3},
	{"name":"next","kind":"id","min":1,"max":9}]}`

// SchemaOf parses a schema and fails the test if it is invalid.
func SchemaOf(t testing.TB, text string) *schemas.Schema {
	t.Helper()
	s, err := schemas.ParseSchema([]byte(text))
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// Equal reports whether two rows are equal, treating NaN as equal to NaN.
func Equal(a, b schemas.Row) bool {
	return slices.EqualFunc(a, b, func(x, y float64) bool { return x == y || x != x && y != y })
}

// RowBytes encodes values as EncodeRow does, but without checking the schema.
func RowBytes(values ...float64) (b []byte) {
	for _, x := range values {
		b = binary.LittleEndian.AppendUint64(b, math.Float64bits(x))
	}
	return b
}

// ReadAll reads CSV with default settings.
func ReadAll(s *schemas.Schema, text string) (rows []schemas.Row, lines []int, err error) {
	err = readers.ReadCSV(strings.NewReader(text), "v.csv", s,
		func(line int, row schemas.Row) error {
			rows, lines = append(rows, row), append(lines, line)
			return nil
		})
	return rows, lines, err
}

// RowsOf reads all rows from r using the schema s.
func RowsOf(r io.Reader, s *schemas.Schema, how readers.CSV) (rows []schemas.Row, err error) {
	_, err = readers.Format("").Read(r, "f", s, how, func(_ int, row schemas.Row) error {
		rows = append(rows, row)
		return nil
	})
	return rows, err
}

// ShoppersCopy is like samples.Shoppers, but decompresses the file only once. Each call returns a
// fresh copy of the data.
func ShoppersCopy() (*schemas.Schema, []schemas.Row, []int, error) {
	read := readShoppers()
	rows := make([]schemas.Row, len(read.rows))
	for i, row := range read.rows {
		rows[i] = slices.Clone(row)
	}
	s, err := samples.ShoppersSchema()
	return s, rows, slices.Clone(read.regions), errors.Join(read.err, err)
}

var readShoppers = sync.OnceValue(func() (read struct {
	rows    []schemas.Row
	regions []int
	err     error
}) {
	_, read.rows, read.regions, read.err = samples.Shoppers()
	return read
})

// ReadColumn builds a CSV file from the given values, reads it, and returns the last row. The file
// has one row per value, in a column named x. The `column` argument is the JSON definition of that
// column in the schema.
func ReadColumn(
	t *testing.T, column string, how readers.CSV, values ...string,
) (schemas.Row, error) {
	t.Helper()
	s := SchemaOf(t, `{"name":"s","unit":"u","label":"y","columns":[`+column+
		`,{"name":"y","kind":"boolean"}]}`)
	var last schemas.Row
	_, err := how.Read(strings.NewReader("x,y\n\""+strings.Join(values, "\",1\n\"")+"\",1\n"), "f", s,
		func(_ int, row schemas.Row) error { last = row; return nil })
	return last, err
}
