package readers_test

import (
	"bytes"
	"errors"
	"math"
	"slices"
	"strings"
	"testing"

	"choir.example/internal/data/datatest"
	"choir.example/internal/data/readers"
	"choir.example/internal/data/readers/parse"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
)

func TestScoringReadsOnlyInputs(t *testing.T) {
	const file = "Age;spent;day;member;shop;bought;note\r\n30;5;Sun;yes;a;perhaps;x\r\n"
	s := datatest.Visits(t)
	var unknown []string
	scoring := &readers.Scoring{
		Unknown: func(column, _, _ string) { unknown = append(unknown, column) },
	}
	rows := 0
	each := func(_ int, row schemas.Row) error {
		rows++
		if row[0] != 30 || !math.IsNaN(row[s.LabelPlace()]) || scoring.Cells[6] != "x" {
			t.Errorf("row %v, cells %q", row, scoring.Cells)
		}
		return nil
	}
	_, err := readers.FormatCSV.ReadForScoring(strings.NewReader(file), "f", s, readers.CSV{},
		scoring, each)
	if err != nil || rows != 1 || !slices.Equal(unknown, []string{"day"}) {
		t.Errorf("%d rows, unknown values in %q: %v", rows, unknown, err)
	}
	if scoring.Separator != ';' || !scoring.CRLF || scoring.Header[0] != "Age" {
		t.Errorf("layout %+v", scoring.Layout)
	}
	_, err = readers.FormatCSV.Read(strings.NewReader(file), "f", s, readers.CSV{}, each)
	if !errors.Is(err, validate.ErrUnknownColumn) {
		t.Errorf("an import of the same file: %v", err)
	}
}

func TestAParserWithoutDecoderRefusesTypedFiles(t *testing.T) {
	for _, name := range []string{"orders-pandas.parquet", "orders-pandas.xlsx"} {
		_, err := parse.Parser{}.ReadTable(bytes.NewReader(sample(t, name)), name,
			datatest.Visits(t), nil)
		if !errors.Is(err, validate.ErrOtherFile) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestScoringReadsIdentifiersOfTypedFiles(t *testing.T) {
	s := datatest.SchemaOf(t, orderSchema)
	s.Columns, s.Ignore = s.Columns[1:], []string{"id"}
	for _, name := range []string{"orders-pandas.parquet", "orders-pandas.xlsx"} {
		file := readers.Scoring{Identifiers: []schemas.Column{{Name: "id", Kind: schemas.Key}}}
		var ids []string
		_, err := readers.Format("").ReadForScoring(bytes.NewReader(sample(t, name)), name, s,
			readers.CSV{}, &file, func(int, schemas.Row) error {
				ids = append(ids, file.IDs...)
				return nil
			})
		if err != nil || !slices.Equal(ids[:2], []string{"1234567890123456789", "1234567890123455788"}) {
			t.Errorf("%s: %v, %v", name, ids, err)
		}
	}
}
