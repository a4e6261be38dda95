package samples

import (
	"bytes"
	_ "embed"
	"encoding/csv"
	"fmt"
	"strconv"

	"choir.example/internal/data/readers"
	"choir.example/internal/data/schemas"
)

//go:embed shoppers/online_shoppers_intention.csv.gz
var shoppersCSV []byte

//go:embed shoppers/schema.json
var shoppersSchema []byte

//go:embed shoppers/NOTICE
var shoppersNotice string

// ShoppersNotice returns the source and licence of the built-in data set.
func ShoppersNotice() string { return shoppersNotice }

// ShoppersSchema returns the schema of the built-in data set: web-shop sessions, and whether they
// ended in a purchase.
func ShoppersSchema() (*schemas.Schema, error) { return schemas.ParseSchema(shoppersSchema) }

// ShoppersCSV returns the built-in data set as published: 12,330 web-shop sessions (CC BY 4.0, see
// ShoppersNotice).
func ShoppersCSV() ([]byte, error) { return unpack(shoppersCSV) }

// Shoppers returns the built-in data set as rows, and each row's region, from 1 to 9.
func Shoppers() (s *schemas.Schema, rows []schemas.Row, regions []int, err error) {
	if s, err = ShoppersSchema(); err != nil {
		return nil, nil, nil, err
	}
	text, err := ShoppersCSV()
	if err != nil {
		return nil, nil, nil, err
	}
	err = readers.ReadCSV(bytes.NewReader(text), "online_shoppers_intention.csv", s,
		func(_ int, row schemas.Row) error {
			rows = append(rows, row)
			return nil
		})
	if err != nil {
		return nil, nil, nil, err
	}
	regions, err = shoppersRegions(text)
	return s, rows, regions, err
}

// shoppersRegions reads the Region column, which is used to assign rows to nodes. The column is not
// a feature, so the schema ignores it.
func shoppersRegions(text []byte) ([]int, error) {
	all, err := csv.NewReader(bytes.NewReader(text)).ReadAll()
	if err != nil {
		return nil, fmt.Errorf("read built-in data: %w", err)
	}
	column := -1
	for i, name := range all[0] {
		if name == "Region" {
			column = i
		}
	}
	if column < 0 {
		return nil, fmt.Errorf("read built-in data: the column Region is missing")
	}
	var regions []int
	for _, fields := range all[1:] {
		r, err := strconv.Atoi(fields[column])
		if err != nil {
			return nil, fmt.Errorf("read built-in data: invalid region %q", fields[column])
		}
		regions = append(regions, r)
	}
	return regions, nil
}
