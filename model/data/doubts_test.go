package data

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"choir.example/internal/data/validate"
	"choir.example/internal/testutil/tier"
)

const tillSchema = `{"name":"till","unit":"row","label":"paid","grow":true,"columns":[
	{"name":"who","kind":"id","hashed":true,"min":1,"max":999},
	{"name":"qty","kind":"numeric","min":-1e9,"max":1e9},
	{"name":"amount","kind":"numeric","min":-1e9,"max":1e9},{"name":"paid","kind":"boolean"}]}`

const tillHeader = "who,qty,amount,paid\n"

// tillRows returns rows, and a format for their total, which takes its first and its last cell.
func tillRows(seed uint64, n int) (rows, total string) {
	r := rand.New(rand.NewPCG(seed, 1))
	var text strings.Builder
	pieces, cents := 0, 0
	for i := range n {
		qty := 1 + r.IntN(3)
		amount := qty * []int{999, 1250, 499, 2000}[r.IntN(4)]
		pieces, cents = pieces+qty, cents+amount
		fmt.Fprintf(&text, "c%d,%d,%.2f,%d\n", r.IntN(9), qty, float64(amount)/100, i%2)
	}
	return text.String(), fmt.Sprintf("%%s,%d,%.2f,%%s\n", pieces, float64(cents)/100)
}

func readTill(t *testing.T, text string, how CSV) (rows int, skipped Skipped, err error) {
	skipped, err = Format("").Read(strings.NewReader(text), "f", schemaOf(t, tillSchema), how,
		func(int, Row) error { rows++; return nil })
	return rows, skipped, err
}

func TestTotalsAreNamedAndCanBeLeftOut(t *testing.T) {
	tier.Long.Require(t)
	for _, n := range []int{1, 2, 20, 6000} {
		rows, total := tillRows(1, n)
		for _, cells := range [][2]string{{"Total", ""}, {"合计", "1"}, {"", ""}, {"Kokku", "1"}} {
			if n < 20 && cells[0] == "Kokku" || n == 1 && cells[0] == "" {
				continue // that may be an order
			}
			total := fmt.Sprintf(total, cells[0], cells[1])
			for body, line := range map[string]int{
				rows + total: n + 2, rows + ",,,\n" + total + "\n,,,\n": n + 3, total + rows: 2,
			} {
				_, _, err := readTill(t, tillHeader+body, CSV{})
				if !errors.Is(err, validate.ErrTotals) ||
					!strings.HasPrefix(err.Error(), fmt.Sprintf("f:%d: ", line)) {
					t.Errorf("%d rows, %q in line %d: %v", n, total, line, err)
				}
				got, skipped, err := readTill(t, tillHeader+body, CSV{SkipBad: 1, AsIs: n == 20})
				if got != n || skipped.Rows != 1 || err != nil {
					t.Errorf("%d rows, %q in line %d: %d are read, %v", n, total, line, got, err)
				}
			}
		}
	}
	rows, total := tillRows(1, 30)
	text := tillHeader + rows + fmt.Sprintf(total, "Total", "1")
	if got, _, err := readTill(t, text, CSV{AsIs: true}); got != 31 || err != nil {
		t.Errorf("as it is: %d rows, %v", got, err)
	}
	_, err := FormatCSV.Draft(strings.NewReader(text), "f", CSV{})
	if !errors.Is(err, validate.ErrTotals) {
		t.Errorf("draft: %v", err)
	}
	more, second := tillRows(2, 25)
	text += more + fmt.Sprintf(second, "Total", "1")
	if got, _, err := readTill(t, text, CSV{SkipBad: 2}); got != 55 || err != nil {
		t.Errorf("subtotals: %d rows, %v", got, err)
	}
}

// Few prices and small quantities often add up by chance.
func TestOrdinaryRowsAreNoTotals(t *testing.T) {
	tier.Long.Require(t)
	s := schemaOf(t, tillSchema)
	for seed := range uint64(1000) {
		rows, _ := tillRows(seed, 1+int(seed%10))
		if _, err := FormatCSV.Check(strings.NewReader(tillHeader+rows), "f", s, CSV{}); err != nil {
			t.Errorf("%v in\n%s", err, rows)
		}
	}
	for _, rows := range []string{"a,1,9.99,1\nb,1,9.99,1\n,2,19.98,1\nc,1,5,1\n",
		"a,1,5,1\na,-1,-5,1\nb,1,7.25,1\nb,-1,-7.25,1\nc,1,19.99,1\nd,1,19.99,1\n",
		"Esso,1,50.12,1\nShell,1,61.30,0\nTotal,1,48.77,1\n"} {
		if _, _, err := readTill(t, tillHeader+rows, CSV{}); err != nil {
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
		"a,1,$50,1\nb,1,7,1\nc,1,¥1500,0\n":                      "error f:4: column amount: this value is in ¥, and earlier values are in $",
		"a,1,5 €,1\nb,1,EUR 7,0\n":                               "",
		"a,10%,1,1\nb,0,1,1\nc,0.1,1,0\n":                        "error f:4: column qty: this value is at most 1, without %",
		"a,0.12,1,1\nb,12%,1,0\n":                                "error f:3: column qty: this value is in %",
		`{"qty":"10%","paid":1}` + "\n" + `{"qty":0.1,"paid":1}`: "error f:2: column qty: this value is at most 1",
		"a,10%,1,1\nb,12,1,0\n":                                  "",
		"7,1,1,1\n4.82630E+15,1,1,1\n":                           "error f:3: column who: this id is written with an exponent",
		"1E234,1,1,1\n12e45678,1,1,1\n":                          "",
		long(10, 20, 30, 40):                                     "error f:2: column who: all its ids of 16 or more digits",
		long(10, 10, 10, 10):                                     "warning f:2: column who: all its ids of 16 or more digits",
		long(10, 20, 30, 40, 41):                                 "",
		`{"who":"4.8263e+15","paid":true}`:                       "error f:1: column who: this id is written with an exponent",
	} {
		if rows[0] != '{' {
			rows = tillHeader + rows
		}
		_, skipped, err := readTill(t, rows, CSV{})
		got := ""
		if errors.Is(err, validate.ErrDoubt) {
			got = "error " + err.Error()
		} else if err != nil || len(skipped.Warnings) > 0 {
			got = fmt.Sprint("warning ", strings.Join(skipped.Warnings, ""), err)
		}
		if !strings.HasPrefix(got, want) || want == "" && got != "" {
			t.Errorf("%q: %q, want %q", rows, got, want)
		}
		if _, _, err = readTill(t, rows, CSV{AsIs: true}); err != nil {
			t.Errorf("%q as it is: %v", rows, err)
		}
	}
}

func TestDraftDoubtsOnlyTheColumnsThatItTakes(t *testing.T) {
	rows, _ := tillRows(1, 60)
	_, err := FormatCSV.Draft(strings.NewReader(tillHeader+rows+"c1,1,$5,1\nc1,1,¥5,1\n"), "f", CSV{})
	if !errors.Is(err, validate.ErrDoubt) || !strings.HasPrefix(err.Error(), "f:63: column amount") {
		t.Error(err)
	}
	cents := "c1,1,999,1\nc2,1,1250,1\nc3,2,4000,0\nc1,1,499,1\nc2,2,2500,0\nc4,3,2997,0\n"
	d, err := FormatCSV.Draft(strings.NewReader(tillHeader+rows+cents), "f", CSV{})
	if err != nil || len(d.Skipped.Warnings) != 1 ||
		!strings.HasPrefix(d.Skipped.Warnings[0], "f:62: column amount: from this line on") {
		t.Errorf("%+v, %v", d, err)
	}
}

func TestDraftJudgesTheHeader(t *testing.T) {
	rows, _ := tillRows(1, 40)
	spare := strings.ReplaceAll(rows, "\n", ",,\n")
	for text, want := range map[string]string{
		rows: "f:1: the header is missing",
		"who,money,,paid\n,pieces,euros,\n" + rows:                "f:3: the first full line looks like a row of data",
		tillHeader + ",pieces,euros,\n" + rows:                    "f:1: the header has two rows",
		"soup,yes\nwrap,no\nsoup,no\nwrap,yes\nsoup,yes\n":        "f:1: the header is missing",
		"who,qty,amount,paid,,\nc1,2,9.99,1,checked,ok\n" + spare: "",
		"Till 3,May\n\n" + tillHeader + rows:                      "",
		"who,2025,2026,paid\n" + rows:                             "",
		"0,1,2,3\n" + rows:                                        "",
		tillHeader + "c1,unknown,9.99,1\n" + rows:                 "",
	} {
		_, err := FormatCSV.Draft(strings.NewReader(text), "f", CSV{})
		if got := fmt.Sprint(err); !strings.HasPrefix(got, want) || want == "" && err != nil {
			t.Errorf("%.60q: %v, want %q", text, err, want)
		}
	}
	d, err := FormatCSV.Draft(strings.NewReader("who,qty,amount,paid,,\nc1,2,9.99,1,checked,ok\n"+spare),
		"f", CSV{AsIs: true})
	if err != nil || d.Rows != 41 || d.Schema.Label != "paid" {
		t.Errorf("notes beside the table, as it is: %+v, %v", d, err)
	}
}

func TestSecondRowOfTheHeaderIsNamed(t *testing.T) {
	rows, _ := tillRows(1, 9)
	text := tillHeader + ",pieces,euros,\n" + rows
	if _, _, err := readTill(t, text, CSV{}); !strings.Contains(fmt.Sprint(err), "have two rows") {
		t.Error(err)
	}
	if got, _, err := readTill(t, text, CSV{SkipBad: 1}); got != 9 || err != nil {
		t.Errorf("%d rows, %v", got, err)
	}
}

func TestMissingHeaderIsNamed(t *testing.T) {
	rows, _ := tillRows(1, 9)
	for _, text := range []string{rows, strings.NewReplacer(",", ";", ".", ",").Replace(rows)} {
		_, _, err := readTill(t, text, CSV{})
		if !strings.HasPrefix(fmt.Sprint(err), "f:1: the header is missing") {
			t.Error(err)
		}
	}
}
