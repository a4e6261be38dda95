// Package samples provides data sets for tutorials, tests and experiments: built-in data sets
// (Shoppers, ReadTable, ReadPurchases), generators of synthetic data (GenerateShop,
// GenerateOrders), and loaders for public benchmarks (FashionMNIST, LEAF and others).
//
// Package model/data declares aliases of Table, Purchases and Shop, so their methods are part of
// the public API.
package samples

import (
	"bytes"
	"embed"
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"choir.example/internal/data/readers"
	"choir.example/internal/data/schemas"
	"choir.example/internal/encoding/csvwriter"
)

// tables has one directory per built-in table, with schema.json, train.csv.gz and test.csv.gz.
//
//go:embed tables
var tables embed.FS

// Table is a built-in public data set with a natural partition: each row belongs to an owner, such
// as a help desk or a state.
type Table struct {
	Schema      *schemas.Schema
	Train, Test []schemas.Row
	// TrainOwners and TestOwners hold each row's owner as an index into Owners.
	TrainOwners, TestOwners []int
	Owners                  []string // the owners' names, sorted
	By                      string   // the column that holds each row's owner

	header []string
	// records holds the original CSV fields of each row. The key is the address of the row's first
	// value.
	records map[*float64][]string
}

// TablesNotice returns the sources and licences of the built-in tables.
func TablesNotice() string {
	b, err := tables.ReadFile("tables/NOTICE")
	if err != nil {
		panic(err) // cannot happen, because the file is embedded
	}
	return string(b)
}

// tableOwners maps each built-in table to the column that holds a row's owner.
var tableOwners = map[string]string{"questions": "desk", "loans": "state", "trips": "pickup"}

// ReadTable returns a built-in table: questions, loans or trips.
func ReadTable(name string) (*Table, error) {
	text, err := tables.ReadFile("tables/" + name + "/schema.json")
	if err != nil {
		return nil, fmt.Errorf("there is no built-in table %q", name)
	}
	t := &Table{By: tableOwners[name], records: map[*float64][]string{}}
	if t.Schema, err = schemas.ParseSchema(text); err != nil {
		return nil, err
	}
	var train, test []string
	if t.Train, train, err = t.part(name + "/train.csv.gz"); err != nil {
		return nil, err
	}
	if t.Test, test, err = t.part(name + "/test.csv.gz"); err != nil {
		return nil, err
	}
	t.Owners = slices.Compact(slices.SortedFunc(slices.Values(slices.Concat(train, test)), byLength))
	t.TrainOwners, t.TestOwners = t.numbered(train), t.numbered(test)
	return t, nil
}

// byLength compares two strings for sorting. Integers are compared by value, provided that they
// have no leading zeros. Other strings are compared lexically.
func byLength(a, b string) int {
	if a[0] <= '9' && len(a) != len(b) {
		return len(a) - len(b)
	}
	return strings.Compare(a, b)
}

// part reads the rows of one split's file, and the name of each row's owner.
func (t *Table) part(path string) (rows []schemas.Row, owners []string, err error) {
	text, err := unpackTable(path)
	if err != nil {
		return nil, nil, err
	}
	records, err := csv.NewReader(bytes.NewReader(text)).ReadAll()
	if err != nil {
		return nil, nil, fmt.Errorf("read %s: %w", path, err)
	}
	t.header = records[0]
	by := slices.Index(t.header, t.By)
	err = readers.ReadCSV(bytes.NewReader(text), path, t.Schema,
		func(_ int, row schemas.Row) error {
			record := records[len(rows)+1]
			rows, owners = append(rows, row), append(owners, record[by])
			t.records[&row[0]] = record
			return nil
		})
	return rows, owners, err
}

// unpackTable returns the text of a built-in file.
func unpackTable(path string) ([]byte, error) {
	packed, err := tables.ReadFile("tables/" + path)
	if err != nil {
		return nil, err
	}
	return unpack(packed)
}

// WriteCSV writes the given rows as they appear in the table's original CSV files. The output
// includes the full texts, although a Row stores only their hashes.
func (t *Table) WriteCSV(w io.Writer, rows []schemas.Row) error {
	cw := csvwriter.Verbatim(w)
	if err := cw.Write(t.header); err != nil {
		return err
	}
	for _, row := range rows {
		record, known := t.records[&row[0]]
		if !known {
			return errors.New("a row does not belong to this table")
		}
		if err := cw.Write(record); err != nil {
			return err
		}
	}
	cw.Flush()
	return cw.Error()
}

// numbered returns the index in t.Owners of each of the given names.
func (t *Table) numbered(owners []string) (numbers []int) {
	number := map[string]int{}
	for i, name := range t.Owners {
		number[name] = i
	}
	for _, name := range owners {
		numbers = append(numbers, number[name])
	}
	return numbers
}
