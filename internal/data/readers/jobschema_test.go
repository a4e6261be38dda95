package readers_test

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"choir.example/internal/data/readers"
	"choir.example/internal/data/schemas"
)

func TestJobsSchemaReadsTheFilesOfItsTable(t *testing.T) {
	table, err := schemas.ParseSchema([]byte(`{"name":"shop","unit":"row","label":"y","grow":true,"columns":[
		{"name":"id","kind":"key","key":true,"aliases":["number"]},
		{"name":"n","kind":"numeric","max":10,"aliases":["items"]},
		{"name":"pay","kind":"category","categories":["card","cash"]},
		{"name":"y","kind":"category","categories":["kept","back"]}]}`))
	if err != nil {
		t.Fatal(err)
	}
	const file = "number,shop,items,pay,y\n1,a,50,CASH,kept\n2,a,3,bill,back\n3,a,1,card,lost\n4,b,1,card,\n"
	job := table.WithoutKeys()
	var rows []schemas.Row
	skipped, err := readers.Format("").Read(strings.NewReader(file), "day.csv", job, readers.CSV{},
		func(_ int, row schemas.Row) error {
			rows = append(rows, row)
			return nil
		})
	if err != nil || fmt.Sprint(rows) != "[[10 1 0] [3 NaN 1]]" ||
		!strings.Contains(fmt.Sprint(skipped.Warnings), "1 row was skipped") {
		t.Errorf("got %v, %v, %v", rows, skipped.Warnings, err)
	}
	var plain bytes.Buffer
	_, _, err = readers.Format("").Plain(strings.NewReader(file), "day.csv", job,
		readers.CSV{}, &plain)
	if err != nil || plain.String() != "n,pay,y\n10,cash,kept\n3,,back\n" {
		t.Errorf("a public set is %q, %v", &plain, err)
	}
	shops := ""
	err = readers.Format("").ColumnOf(strings.NewReader(file), "day.csv", job, readers.CSV{}, "n",
		func(_ int, text string) error {
			shops += text
			return nil
		})
	if err != nil || shops != "50311" {
		t.Errorf("the column has %q, %v", shops, err)
	}
}
