package readers_test

import (
	"archive/zip"
	"errors"
	"fmt"
	"strings"
	"testing"

	"choir.example/internal/data/datatest"
	"choir.example/internal/data/infer"
	"choir.example/internal/data/readers"
	"choir.example/internal/data/readers/parse"
	"choir.example/internal/data/validate"
)

// nights reads a series of till files. It keeps only the most recent notes, as if older imports had
// expired.
type nights struct {
	t     *testing.T
	notes validate.Notes
}

// want checks that a file is "refused", "warned" or "taken", and returns the number of its rows.
func (n *nights) want(want, file string, how readers.CSV) int {
	n.t.Helper()
	how.Review = &validate.Review{Past: map[string]*validate.History{}}
	for name, note := range n.notes {
		how.Review.Past[name] = &validate.History{}
		how.Review.Past[name].StartImport(note)
	}
	rows, skipped, err := readTill(n.t, file, how)
	got := "taken"
	switch {
	case errors.Is(err, validate.ErrRejected):
		got = "refused"
	case err != nil:
		n.t.Fatal(err)
	case len(skipped.Warnings) > 0:
		got = "warned"
	}
	if got != want {
		n.t.Errorf("%s, want %s: %q, %v", got, want, skipped.Warnings, err)
	}
	if err == nil {
		n.notes = how.Review.Notes
	}
	return rows
}

func idsFile(ids ...string) string {
	return datatest.TillHeader + strings.Join(ids, ",1,1,1\n") + ",1,1,1\n"
}

func amountsFile(amounts ...string) string {
	return datatest.TillHeader + "a,1," + strings.Join(amounts, ",1\na,1,") + ",1\n"
}

// tillBook converts CSV lines to a workbook. A cell that starts with < is inserted as raw XML.
func tillBook(t *testing.T, text string) string {
	var sheet strings.Builder
	for line := range strings.Lines(text) {
		sheet.WriteString("<row>")
		for cell := range strings.SplitSeq(strings.TrimSpace(line), ",") {
			switch {
			case strings.HasPrefix(cell, "<"):
				fmt.Fprintf(&sheet, "<c>%s</c>", cell)
			case cell != "" && parse.IsPlainNumber(cell):
				fmt.Fprintf(&sheet, "<c><v>%s</v></c>", cell)
			default:
				fmt.Fprintf(&sheet, `<c t="str"><v>%s</v></c>`, cell)
			}
		}
		sheet.WriteString("</row>")
	}
	return string(datatest.Workbook(t, zip.Store, sheet.String(), "", ""))
}

func TestFewIDsMayEndInZerosByChance(t *testing.T) {
	n := nights{t: t}
	n.want("taken", idsFile("1826300012345671234"), readers.CSV{})
	n.want("warned", idsFile("1826300012345670000"), readers.CSV{})
	n.want("refused",
		idsFile("1826300012345670000", "1826300012345680000", "1826300012345690000"), readers.CSV{})
	four := []string{"4826300012345610", "4826300012345620", "4826300012345630", "4826300012345640"}
	n.want("warned", idsFile(four...), readers.CSV{})
	n.want("refused", idsFile(append(four, "4826300012345650", "4826300012345660")...),
		readers.CSV{})
}

func TestConfirmedIDsStayConfirmed(t *testing.T) {
	zeros := idsFile("1826300012345670000", "1826300012345680000", "1826300012345690000")
	floats := tillBook(t, idsFile("18263000123456712", "18263000123456716"))
	for _, file := range []string{zeros, tillBook(t, idsFile("4826300012345610")), floats} {
		n := nights{t: t}
		n.want("refused", file, readers.CSV{})
		n.want("taken", file, readers.CSV{AsIs: true})
		n.want("taken", file, readers.CSV{})
		n.want("taken", idsFile("guest"), readers.CSV{})
		n.want("taken", file, readers.CSV{})
		n.want("taken", idsFile("4826300012345611"), readers.CSV{}) // the export was corrected
		n.want("refused", zeros, readers.CSV{})
	}
}

func TestWorkbookIDsAreComparedWithEarlierOnes(t *testing.T) {
	n := nights{t: t}
	n.want("taken", tillBook(t, idsFile("4826300012345611")), readers.CSV{})
	n.want("warned", tillBook(t, idsFile("4826300012345610")), readers.CSV{})
	for _, form := range []string{"48263000123456%d0", "18263000123456%d12"} {
		var ids []string
		for i := range 6 {
			ids = append(ids, fmt.Sprintf(form, i))
		}
		n.want("refused", tillBook(t, idsFile(ids...)), readers.CSV{})
	}
}

func TestConfirmedUnitsStayConfirmed(t *testing.T) {
	n, mixed := nights{t: t}, amountsFile("€5", "$6", "€7")
	n.want("refused", mixed, readers.CSV{})
	n.want("taken", mixed, readers.CSV{AsIs: true})
	n.want("taken", amountsFile("€5"), readers.CSV{})
	n.want("taken", amountsFile("5"), readers.CSV{})
	n.want("taken", amountsFile("£5"), readers.CSV{AsIs: true})
	if rows := n.want("taken", mixed, readers.CSV{SkipBad: 1}); rows != 3 {
		t.Errorf("%d rows", rows)
	}
	n.want("refused", amountsFile("€5", "¥600"), readers.CSV{})

	n = nights{t: t} // one currency replaces another
	n.want("taken", amountsFile("€5"), readers.CSV{})
	n.want("taken", amountsFile("$5"), readers.CSV{AsIs: true})
	n.want("taken", amountsFile("$5"), readers.CSV{})
	n.want("refused", amountsFile("€5"), readers.CSV{})
}

func TestConfirmedUnitMayBeAnException(t *testing.T) {
	for _, units := range [][2]string{{"€5", "$5"}, {"10%", "0.1"}} {
		n, usual, other := nights{t: t}, amountsFile(units[0]), amountsFile(units[1])
		n.want("taken", usual, readers.CSV{})
		n.want("taken", other, readers.CSV{AsIs: true})
		n.want("taken", amountsFile(""), readers.CSV{})
		n.want("refused", amountsFile(units[:]...), readers.CSV{})
		n.want("taken", usual, readers.CSV{})
		n.want("refused", other, readers.CSV{})
		n.want("taken", other, readers.CSV{AsIs: true})
		n.want("taken", other, readers.CSV{})
		n.want("refused", usual, readers.CSV{})
	}
}

func TestAnotherCurrencyIsABadRow(t *testing.T) {
	n, stray := nights{t: t}, amountsFile("€4", "$5", "6 €")
	// Skipping bad rows would keep only $5.
	n.want("refused", amountsFile("$5", "€4", "€6"), readers.CSV{SkipBad: 9})
	lines := `{"amount":"€4","paid":1}` + "\n" + `{"amount":"$5","paid":1}` + "\n" +
		`{"amount":6,"paid":1}`
	for _, file := range []string{stray, lines, amountsFile("$5", "€4", "€6")} {
		if rows := n.want("taken", file, readers.CSV{SkipBad: 1}); rows != 2 ||
			n.notes["amount"].Units != "€" {
			t.Errorf("%q: %d rows, %v", file, rows, n.notes)
		}
	}
	n.want("refused", amountsFile("€4", "$5", "$6"), readers.CSV{SkipBad: 1})
	n.want("taken", amountsFile("€4", "$0"), readers.CSV{Missing: "$0"})
	if rows := n.want("taken", stray, readers.CSV{SkipBad: 1, AsIs: true}); rows != 3 {
		t.Errorf("as it is: %d rows", rows)
	}
	rows, _ := datatest.TillRows(1, 60)
	d, err := infer.FromReader(readers.FormatCSV, strings.NewReader(stray+rows), "f",
		readers.CSV{SkipBad: 1})
	if err != nil || !strings.Contains(fmt.Sprint(d.Skipped.Warnings), "f:3: column amount") {
		t.Errorf("draft: %+v, %v", d, err)
	}
}

func TestFormulasOfRowsLeftOutStopNothing(t *testing.T) {
	const sum = "<f>SUM(C2:C3)</f><v/>"
	for _, n := range []int{2, 40} {
		rows, _ := datatest.TillRows(1, n)
		total := "Total,," + sum + ",\n"
		for _, last := range []string{total, "c1,many," + sum + ",1\n"} {
			got, _, err := readTill(t, tillBook(t, datatest.TillHeader+rows+last),
				readers.CSV{SkipBad: 1})
			if got != n || err != nil {
				t.Errorf("%d rows and %q: %d are read, %v", n, last, got, err)
			}
		}
		file := tillBook(t, datatest.TillHeader+"c1,1,"+sum+",1\n"+rows+total)
		_, _, err := readTill(t, file, readers.CSV{SkipBad: 1})
		if !strings.HasPrefix(fmt.Sprint(err), "f:2: column amount: the cell's formula was never") {
			t.Errorf("%d rows: %v", n, err)
		}
	}
	rows, _ := datatest.TillRows(1, 40)
	file := tillBook(t, datatest.TillHeader+rows+"Total,,"+sum+",\n")
	d, err := infer.FromReader(readers.FormatCSV, strings.NewReader(file), "f",
		readers.CSV{SkipBad: 1})
	if err != nil || strings.Contains(fmt.Sprint(d.Ignored, d.Skipped.Warnings), "never calculated") {
		t.Errorf("draft: %+v, %v", d, err)
	}
}

func TestNameWithTheWordTotalIsNoTotal(t *testing.T) {
	const two = "soap,1,2.50,yes\nbrush,3,4.20,no\n"
	for rows, total := range map[string]bool{
		two + "Colgate Total,1,3.10,\n":            false,
		"Colgate Total,1,3.10,\n" + two:            false,
		two + "Colgate Total,4,3.10,\n":            false, // 4 happens to equal 1 + 3
		"soap,1,2.50,no\nColgate Total,1,3.1,no\n": false,
		"Colgate Total,0,0,no\n":                   false,
		two + "Total sales,4,6.70,\n":              true,
		two + "Total:,,9.99,\n":                    true,
		two + "Grand Total,,9.99,\n":               true,
	} {
		_, _, err := readTill(t, datatest.TillHeader+rows, readers.CSV{})
		if errors.Is(err, validate.ErrTotals) != total || !total && err != nil {
			t.Errorf("%v in\n%s", err, rows)
		}
	}
}
