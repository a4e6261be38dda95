package data_test

import (
	"bytes"
	"errors"
	"io"
	"os"
	"slices"
	"strings"
	"testing"

	"choir.example/internal/data/dialects"
	"choir.example/internal/data/infer"
	"choir.example/internal/data/validate"
	"choir.example/model/data"
)

const orders = "shop;price;returned\na;1,5;yes\nb;2,5;no\na;4;no\n"

func TestOptionsReachEveryMethodOfAFormat(t *testing.T) {
	format, how, err := data.Options{Format: "csv", Numbers: dialects.NumbersComma}.How()
	if err != nil || format != data.FormatCSV {
		t.Fatal(format, err)
	}
	file := func() io.ReadSeeker { return strings.NewReader(orders) }
	schema, err := data.ParseSchema([]byte(`{"name": "orders", "unit": "order", "label": "returned",
		"ignore": ["shop"], "columns": [
			{"name": "price", "kind": "numeric", "max": 100, "required": true},
			{"name": "returned", "kind": "boolean", "required": true}]}`))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := format.Check(file(), "f", schema, how); err != nil {
		t.Error(err)
	}
	var shops []string
	err = format.ColumnOf(file(), "f", schema, how, "shop", func(_ int, text string) error {
		shops = append(shops, text)
		return nil
	})
	if err != nil || !slices.Equal(shops, []string{"a", "b", "a"}) {
		t.Errorf("%q, %v", shops, err)
	}
	_, err = format.Read(file(), "f", schema, data.CSV{}, nil)
	if !errors.Is(err, validate.ErrDecimalComma) || !errors.As(err, new(*validate.BadRow)) {
		t.Errorf("without the option: %v", err)
	}
}

func TestReadCSVAlsoReadsParquetAndWorkbooks(t *testing.T) {
	for _, name := range []string{"orders-pandas.parquet", "orders-pandas.xlsx"} {
		file, err := os.ReadFile("../../internal/data/readers/testdata/typed/" + name)
		if err != nil {
			t.Fatal(err)
		}
		d, err := infer.FromReader("", bytes.NewReader(file), name, data.CSV{})
		if err != nil {
			t.Fatal(err)
		}
		rows := 0
		err = data.ReadCSV(bytes.NewReader(file), name, d.Schema, func(int, data.Row) error {
			rows++
			return nil
		})
		if err != nil || rows == 0 || rows != d.Rows {
			t.Errorf("%s: %d of %d rows, %v", name, rows, d.Rows, err)
		}
	}
}
