package readers_test

import (
	"math"
	"slices"
	"strings"
	"testing"

	"choir.example/internal/data/datatest"
	"choir.example/internal/data/readers"
	"choir.example/internal/data/schemas"
)

func TestAllFormatsKeepIDs(t *testing.T) {
	s := datatest.SchemaOf(t, orderSchema)
	for k, name := range []string{"id", "town"} {
		s.Columns[k] = schemas.Column{Name: name, Kind: schemas.Key, Entity: true, Keep: true}
	}
	objects := []string{`{"id":1234567890123456789,"town":null,"paid":true}`,
		`{"id":"1234567890123455788","town":"Ulmen","price":-0.125,"count":0,"paid":true}`}
	want, _, err := datatest.ReadAll(s, orderRows(2))
	from, to := s.Place("town")
	if err != nil || schemas.KeptID(want[0][:from]) != "1234567890123456789" ||
		!math.IsNaN(want[0][to-1]) || schemas.KeptID(want[1][from:to]) != "Ulmen" {
		t.Fatal(want, err)
	}
	for name, file := range map[string]string{"JSON lines": strings.Join(objects, "\n"),
		"JSON array": strings.Replace("["+strings.Join(objects, ",")+"]", `"town":null,`, "", 1),
		"Parquet":    string(sample(t, "orders-pandas.parquet")),
		"workbook":   string(sample(t, "orders-pandas.xlsx"))} {
		var got []schemas.Row
		_, err := readers.Format("").Read(strings.NewReader(file), name, s, readers.CSV{},
			func(_ int, row schemas.Row) error {
				got = append(got, row)
				return s.Check(row)
			})
		if err != nil || !slices.EqualFunc(got[:2], want, datatest.Equal) {
			t.Errorf("%s: %v, %v", name, got, err)
		}
	}
}

func TestAFileToScoreMayOmitAttributesButNotPlans(t *testing.T) {
	s := datatest.SchemaOf(t, `{"name":"s","unit":"line","label":"y","history":{"by":["item","brand"],
		"horizon":"1d","step":"1d","totals":true,"plans":["offer"]},"columns":[
		{"name":"price","kind":"numeric","max":9,"required":true},{"name":"offer","kind":"boolean"},
		{"name":"item","kind":"key","entity":true,"keep":true},
		{"name":"brand","kind":"key","entity":true},
		{"name":"at","kind":"time"},{"name":"y","kind":"numeric","max":9}]}`).WithoutKeys()
	for _, file := range []string{"item,at\na,2025-01-01\n", `{"item":"a","at":"2025-01-01"}`} {
		var price float64
		skipped, err := readers.Format("").ReadForScoring(strings.NewReader(file), "f", s, readers.CSV{},
			&readers.Scoring{}, func(_ int, row schemas.Row) error {
				price = row[0]
				return nil
			})
		if err != nil || !math.IsNaN(price) || !slices.Equal(skipped.Absent, []string{"offer"}) {
			t.Errorf("%s: price %v, absent %v, error %v", file, price, skipped.Absent, err)
		}
	}
}
