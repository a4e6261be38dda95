package data

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
)

func TestJobsSchemaReadsTheFilesOfItsTable(t *testing.T) {
	table, err := ParseSchema([]byte(`{"name":"shop","unit":"row","label":"y","grow":true,"columns":[
		{"name":"id","kind":"key","key":true,"aliases":["number"]},
		{"name":"n","kind":"numeric","max":10,"aliases":["items"]},
		{"name":"pay","kind":"category","categories":["card","cash"]},
		{"name":"y","kind":"category","categories":["kept","back"]}]}`))
	if err != nil {
		t.Fatal(err)
	}
	const file = "number,shop,items,pay,y\n1,a,50,CASH,kept\n2,a,3,bill,back\n3,a,1,card,lost\n4,b,1,card,\n"
	job := table.WithoutKeys()
	var rows []Row
	skipped, err := Format("").Read(strings.NewReader(file), "day.csv", job, CSV{},
		func(_ int, row Row) error {
			rows = append(rows, row)
			return nil
		})
	if err != nil || fmt.Sprint(rows) != "[[10 1 0] [3 NaN 1]]" ||
		!strings.Contains(fmt.Sprint(skipped.Warnings), "1 row is left out") {
		t.Errorf("got %v, %v, %v", rows, skipped.Warnings, err)
	}
	var plain bytes.Buffer
	_, _, err = Format("").Plain(strings.NewReader(file), "day.csv", job, CSV{}, &plain)
	if err != nil || plain.String() != "n,pay,y\n10,cash,kept\n3,,back\n" {
		t.Errorf("a public set is %q, %v", &plain, err)
	}
	shops := ""
	err = Format("").ColumnOf(strings.NewReader(file), "day.csv", job, CSV{}, "n",
		func(_ int, text string) error {
			shops += text
			return nil
		})
	if err != nil || shops != "50311" {
		t.Errorf("the column has %q, %v", shops, err)
	}
}

func TestFewFrequentValuesAreACategory(t *testing.T) {
	for header, want := range map[string]int{"hub": 4, "customer": 0} {
		text := header + ",kg,late\nDistribution_Hub9,1,1\n"
		for n := range 2000 {
			text += fmt.Sprintf("Distribution_Hub%d,0.%d,%d\n", n%4, n%77, n%4/2)
		}
		if got := draftOf(t, text, CSV{}).Schema.Columns[0]; len(got.Categories) != want {
			t.Errorf("%s became %+v", header, got)
		}
	}
}
