package data_test

import (
	"bytes"
	"errors"
	"io"
	"os"
	"slices"
	"strings"
	"testing"

	"choir.example/model/data"
)

const orders = "shop;price;returned\na;1,5;yes\nb;2,5;no\na;4;no\n"

func TestOptionsReachEveryMethodOfAFormat(t *testing.T) {
	format, how, err := data.Options{Format: "csv", Numbers: data.NumbersComma}.How()
	if err != nil || format != data.FormatCSV {
		t.Fatal(format, err)
	}
	file := func() io.ReadSeeker { return strings.NewReader(orders) }
	d, err := format.DraftFor(file(), "f", how, data.DraftOptions{Label: "returned"})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := format.Check(file(), "f", d.Schema, how); err != nil {
		t.Error(err)
	}
	var plain bytes.Buffer
	rows, _, err := format.Plain(file(), "f", d.Schema, how, &plain)
	if err != nil || rows != 3 || !strings.Contains(plain.String(), "a,1.5,TRUE") {
		t.Errorf("%q, %v", plain.String(), err)
	}
	var shops []string
	err = format.Column(file(), "f", d.Schema, "shop", func(_ int, text string) error {
		shops = append(shops, text)
		return nil
	})
	if err != nil || !slices.Equal(shops, []string{"a", "b", "a"}) {
		t.Errorf("%q, %v", shops, err)
	}
	_, err = format.Read(file(), "f", d.Schema, data.CSV{}, nil)
	if !errors.Is(err, data.ErrDecimalComma) || !errors.As(err, new(*data.BadRow)) {
		t.Errorf("without the option: %v", err)
	}
}

func TestReadCSVAlsoReadsParquetAndWorkbooks(t *testing.T) {
	for _, name := range []string{"orders-pandas.parquet", "orders-pandas.xlsx"} {
		file, err := os.ReadFile("../../internal/data/readers/testdata/typed/" + name)
		if err != nil {
			t.Fatal(err)
		}
		d, err := data.Format("").Draft(bytes.NewReader(file), name, data.CSV{})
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
