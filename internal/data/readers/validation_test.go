package readers_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"choir.example/internal/data/datatest"
	"choir.example/internal/data/infer"
	"choir.example/internal/data/readers"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
	"choir.example/internal/testutil/tier"
)

const tillSchema = `{"name":"till","unit":"row","label":"paid","grow":true,"columns":[
	{"name":"who","kind":"id","hashed":true,"min":1,"max":999},
	{"name":"qty","kind":"numeric","min":-1e9,"max":1e9},
	{"name":"amount","kind":"numeric","min":-1e9,"max":1e9},{"name":"paid","kind":"boolean"}]}`

func readTill(
	t *testing.T, text string, how readers.CSV,
) (rows int, skipped validate.Skipped, err error) {
	skipped, err = readers.Format("").Read(strings.NewReader(text), "f",
		datatest.SchemaOf(t, tillSchema), how, func(int, schemas.Row) error { rows++; return nil })
	return rows, skipped, err
}

func TestTotalsAreNamedAndCanBeLeftOut(t *testing.T) {
	tier.Long.Require(t)
	for _, n := range []int{1, 2, 20, 6000} {
		rows, total := datatest.TillRows(1, n)
		for _, cells := range [][2]string{{"Total", ""}, {"合计", "1"}, {"", ""}, {"Kokku", "1"}} {
			if n < 20 && cells[0] == "Kokku" || n == 1 && cells[0] == "" {
				continue // this row could be a real order
			}
			total := fmt.Sprintf(total, cells[0], cells[1])
			for body, line := range map[string]int{
				rows + total: n + 2, rows + ",,,\n" + total + "\n,,,\n": n + 3, total + rows: 2,
			} {
				_, _, err := readTill(t, datatest.TillHeader+body, readers.CSV{})
				if !errors.Is(err, validate.ErrTotals) ||
					!strings.HasPrefix(err.Error(), fmt.Sprintf("f:%d: ", line)) {
					t.Errorf("%d rows, %q in line %d: %v", n, total, line, err)
				}
				got, skipped, err := readTill(t, datatest.TillHeader+body,
					readers.CSV{SkipBad: 1, AsIs: n == 20})
				if got != n || skipped.Rows != 1 || err != nil {
					t.Errorf("%d rows, %q in line %d: %d are read, %v", n, total, line, got, err)
				}
			}
		}
	}
	rows, total := datatest.TillRows(1, 30)
	text := datatest.TillHeader + rows + fmt.Sprintf(total, "Total", "1")
	if got, _, err := readTill(t, text, readers.CSV{AsIs: true}); got != 31 || err != nil {
		t.Errorf("as it is: %d rows, %v", got, err)
	}
	_, err := infer.FromReader(readers.FormatCSV, strings.NewReader(text), "f", readers.CSV{})
	if !errors.Is(err, validate.ErrTotals) {
		t.Errorf("draft: %v", err)
	}
	more, second := datatest.TillRows(2, 25)
	text += more + fmt.Sprintf(second, "Total", "1")
	if got, _, err := readTill(t, text, readers.CSV{SkipBad: 2}); got != 55 || err != nil {
		t.Errorf("subtotals: %d rows, %v", got, err)
	}
}

// With few distinct prices and small quantities, a row often equals the sum of others by
// coincidence.
func TestOrdinaryRowsAreNoTotals(t *testing.T) {
	tier.Long.Require(t)
	s := datatest.SchemaOf(t, tillSchema)
	for seed := range uint64(1000) {
		rows, _ := datatest.TillRows(seed, 1+int(seed%10))
		if _, err := readers.FormatCSV.Check(strings.NewReader(datatest.TillHeader+rows), "f", s,
			readers.CSV{}); err != nil {
			t.Errorf("%v in\n%s", err, rows)
		}
	}
	for _, rows := range []string{"a,1,9.99,1\nb,1,9.99,1\n,2,19.98,1\nc,1,5,1\n",
		"a,1,5,1\na,-1,-5,1\nb,1,7.25,1\nb,-1,-7.25,1\nc,1,19.99,1\nd,1,19.99,1\n",
		"Esso,1,50.12,1\nShell,1,61.30,0\nTotal,1,48.77,1\n"} {
		if _, _, err := readTill(t, datatest.TillHeader+rows, readers.CSV{}); err != nil {
			t.Errorf("%v in\n%s", err, rows)
		}
	}
}

func TestMisreadCellsStopAFile(t *testing.T) {
	long := func(last ...int) (rows string) {
		for _, n := range last {
			rows += fmt.Sprintf("48263000123456%02d,1,1,1\n", n)
		}
		return rows
	}
	for rows, want := range map[string]string{
		"a,1,$50,1\nb,1,7,1\nc,1,¥1500,0\n": "error f:4: column amount: this " +
			"value is in ¥, but earlier values are in $",
		"a,1,5 €,1\nb,1,EUR 7,0\n": "",
		"a,10%,1,1\nb,0,1,1\nc,0.1,1,0\n": "error f:4: column qty: this value " +
			"is at most 1, without a % sign",
		"a,0.12,1,1\nb,12%,1,0\n":                                "error f:3: column qty: this value is in %",
		`{"qty":"10%","paid":1}` + "\n" + `{"qty":0.1,"paid":1}`: "error f:2: column qty: this value is at most 1",
		"a,10%,1,1\nb,12,1,0\n":                                  "",
		"7,1,1,1\n4.82630E+15,1,1,1\n": "error f:3: column who: this id is " +
			"written in exponent notation",
		"1E234,1,1,1\n12e45678,1,1,1\n": "",
		long(10, 20, 30, 40): "error f:2: column who: all ids of " +
			"16 or more digits",
		long(10, 10, 10, 10): "warning f:2: column who: all ids of " +
			"16 or more digits",
		long(10, 20, 30, 40, 41): "",
		`{"who":"4.8263e+15","paid":true}`: "error f:1: column who: this id is " +
			"written in exponent notation",
	} {
		if rows[0] != '{' {
			rows = datatest.TillHeader + rows
		}
		_, skipped, err := readTill(t, rows, readers.CSV{})
		got := ""
		if errors.Is(err, validate.ErrRejected) {
			got = "error " + err.Error()
		} else if err != nil || len(skipped.Warnings) > 0 {
			got = fmt.Sprint("warning ", strings.Join(skipped.Warnings, ""), err)
		}
		if !strings.HasPrefix(got, want) || want == "" && got != "" {
			t.Errorf("%q: %q, want %q", rows, got, want)
		}
		if _, _, err = readTill(t, rows, readers.CSV{AsIs: true}); err != nil {
			t.Errorf("%q as it is: %v", rows, err)
		}
	}
}

func TestDraftValidatesOnlyTheColumnsThatItTakes(t *testing.T) {
	rows, _ := datatest.TillRows(1, 60)
	_, err := infer.FromReader(readers.FormatCSV,
		strings.NewReader(datatest.TillHeader+rows+"c1,1,$5,1\nc1,1,¥5,1\n"), "f", readers.CSV{})
	if !errors.Is(err, validate.ErrRejected) ||
		!strings.HasPrefix(err.Error(), "f:63: column amount") {
		t.Error(err)
	}
	cents := "c1,1,999,1\nc2,1,1250,1\nc3,2,4000,0\nc1,1,499,1\nc2,2,2500,0\nc4,3,2997,0\n"
	_, err = infer.FromReader(readers.FormatCSV, strings.NewReader(datatest.TillHeader+rows+cents),
		"f", readers.CSV{})
	if !errors.Is(err, validate.ErrRejected) ||
		!strings.HasPrefix(err.Error(), "f:62: column amount: from this line on") {
		t.Error(err)
	}
}

func TestAChangeOfScaleStopsAFileWithoutATable(t *testing.T) {
	s := cellSchema(t, "", `{"name":"x","kind":"numeric","max":1e6}`)
	file := "x,y\n"
	for _, format := range []string{"%d.50,%d\n", "%d50,%d\n"} { // euros, then cents
		for i := range 60 {
			file += fmt.Sprintf(format, 10+i*7%30, i%2)
		}
	}
	_, err := datatest.RowsOf(strings.NewReader(file), s, readers.CSV{})
	if !errors.Is(err, validate.ErrRejected) || !strings.Contains(err.Error(), "f:62: column x") {
		t.Errorf("got %v", err)
	}
	rows, err := datatest.RowsOf(strings.NewReader(file), s, readers.CSV{AsIs: true})
	if err != nil || len(rows) != 120 {
		t.Errorf("with AsIs: %d rows, %v", len(rows), err)
	}
}

func TestDraftChecksTheHeader(t *testing.T) {
	rows, _ := datatest.TillRows(1, 40)
	spare := strings.ReplaceAll(rows, "\n", ",,\n")
	for text, want := range map[string]string{
		rows: "f:1: the header is missing",
		"who,money,,paid\n,pieces,euros,\n" + rows:                "f:3: the header seems to be incomplete or split",
		datatest.TillHeader + ",pieces,euros,\n" + rows:           "f:1: the header has two rows",
		"soup,yes\nwrap,no\nsoup,no\nwrap,yes\nsoup,yes\n":        "f:1: the header is missing",
		"who,qty,amount,paid,,\nc1,2,9.99,1,checked,ok\n" + spare: "",
		"Till 3,May\n\n" + datatest.TillHeader + rows:             "",
		"who,2025,2026,paid\n" + rows:                             "",
		"0,1,2,3\n" + rows:                                        "",
		datatest.TillHeader + "c1,unknown,9.99,1\n" + rows:        "",
	} {
		_, err := infer.FromReader(readers.FormatCSV, strings.NewReader(text), "f", readers.CSV{})
		if got := fmt.Sprint(err); !strings.HasPrefix(got, want) || want == "" && err != nil {
			t.Errorf("%.60q: %v, want %q", text, err, want)
		}
	}
	d, err := infer.FromReader(readers.FormatCSV,
		strings.NewReader("who,qty,amount,paid,,\nc1,2,9.99,1,checked,ok\n"+spare), "f",
		readers.CSV{AsIs: true})
	if err != nil || d.Rows != 41 || d.Schema.Label != "paid" {
		t.Errorf("notes beside the table, as it is: %+v, %v", d, err)
	}
}

func TestSecondRowOfTheHeaderIsNamed(t *testing.T) {
	rows, _ := datatest.TillRows(1, 9)
	text := datatest.TillHeader + ",pieces,euros,\n" + rows
	if _, _, err := readTill(t, text, readers.CSV{}); !strings.Contains(fmt.Sprint(err),
		"have two rows") {
		t.Error(err)
	}
	if got, _, err := readTill(t, text, readers.CSV{SkipBad: 1}); got != 9 || err != nil {
		t.Errorf("%d rows, %v", got, err)
	}
}

func TestMissingHeaderIsNamed(t *testing.T) {
	rows, _ := datatest.TillRows(1, 9)
	for _, text := range []string{rows, strings.NewReplacer(",", ";", ".", ",").Replace(rows)} {
		_, _, err := readTill(t, text, readers.CSV{})
		if !strings.HasPrefix(fmt.Sprint(err), "f:1: the header is missing") {
			t.Error(err)
		}
	}
}
