package infer_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"choir.example/internal/data/datatest"
	"choir.example/internal/data/dialects"
	"choir.example/internal/data/infer"
	"choir.example/internal/data/readers"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
)

func TestRowNumbersAreNoColumn(t *testing.T) {
	table := func(header, row string, step int) string {
		for i := range 60 {
			header += "\n" + fmt.Sprintf(row, 1+i*step,
				[]string{"Ulm", "Jena"}[i%2], 100+i*37%41, i%3 == 0)
		}
		return header + "\n"
	}
	plain := table("town,total,returned", "%[2]s,%d,%v", 1)
	want := datatest.DraftFor(t, plain, infer.DraftOptions{})
	rows, _, _ := datatest.ReadAll(want.Schema, plain)
	for way, text := range map[string]string{
		"to_csv":         table(",town,total,returned", "%d,%s,%d,%v", 1),
		"after a filter": table(",town,total,returned", "%d,%s,%d,%v", 3),
		"saved twice":    table(",Unnamed: 0,town,total,returned", "%d,%[1]d,%s,%d,%v", 3),
		"three times": table("Unnamed: 0.1,Unnamed: 0,town,total,returned",
			"%d,%[1]d,%s,%d,%v", 3),
		"write.csv":            table(`"","town","total","returned"`, `"%d",%q,%d,%v`, 2),
		"readr":                table("...1,town,total,returned", "%d,%s,%d,%v", 2),
		"write.table":          table("\"town\"\t\"total\"\t\"returned\"", "\"%d\"\t%q\t%d\t%v", 2),
		"without quotes":       table("town;total;returned", "%d;%s;%d;%v", 1),
		"a separator too much": table("town,total,returned", "%[2]s,%d,%v,", 1),
	} {
		if got := datatest.DraftFor(t, text,
			infer.DraftOptions{}); datatest.Shown(got) != datatest.Shown(want) || got.Rows != 60 {
			t.Errorf("%s: %d rows of %s", way, got.Rows, datatest.Shown(got))
		}
		if got, _, err := datatest.ReadAll(want.Schema, text); err != nil ||
			!slices.EqualFunc(got, rows, datatest.Equal) {
			t.Errorf("%s: %v", way, err)
		}
	}
	// An unquoted 12,5 must not be read as a row number followed by a value.
	s := datatest.SchemaOf(t, `{"name":"s","unit":"u","label":"y","columns":[
		{"name":"x","kind":"numeric","max":99},{"name":"y","kind":"boolean"}]}`)
	if _, _, err := datatest.ReadAll(s, "x,y\n12,5,1\n13,5,0\n14,5,1\n"); err == nil {
		t.Error("a decimal comma is taken for a separator")
	}
}

func TestShopFormatsAreDraftedAndRead(t *testing.T) {
	day := func(month, day, hour, minute int) float64 {
		return float64(time.Date(2020, time.Month(month), day, hour, minute, 0, 0, time.UTC).Unix())
	}
	for form, want := range map[string]struct {
		kind  schemas.Kind
		first float64
	}{
		"$%d.39": {schemas.Numeric, 4.39}, "¥%d.00": {schemas.Numeric, 4},
		"%d%%":            {schemas.Numeric, .04},
		"2020/3/%d 16:30": {schemas.Time, day(3, 4, 16, 30)},
		"2020年3月%d日":      {schemas.Time, day(3, 4, 0, 0)},
		"%d:30 PM":        {schemas.Time, 16.5 * 3600},
	} {
		text := datatest.MakeCSV("x,会员,退款", 90, func(i int, _ *rand.Rand) []any {
			return []any{fmt.Sprintf(form, 4+i%9), []string{"是", "否"}[i%2],
				[]string{"否", "是"}[i/7%2]}
		})
		d := datatest.DraftFor(t, text, infer.DraftOptions{})
		rows, _, err := datatest.ReadAll(d.Schema, text)
		if err != nil || datatest.Drafted(d, "x").Kind != want.kind ||
			datatest.Drafted(d, "会员").Kind != schemas.Boolean || d.Schema.Label != "退款" ||
			datatest.Drafted(d, "退款").Kind != schemas.Boolean {
			t.Fatalf("%s: %v, %s", form, err, datatest.Shown(d))
		}
		if rows[0][0] != want.first || rows[0].Label(d.Schema) != 0 || rows[7].Label(d.Schema) != 1 {
			t.Errorf("%s: %v", form, rows[:8])
		}
	}
}

func TestRefusedNumbersNameTheirOption(t *testing.T) {
	const column = `{"name":"x","kind":"numeric","max":2000}`
	for _, c := range [][3]string{
		{dialects.NumbersComma, "1.5", "; to read it, use --numbers 1249.5 or 1,249.5"},
		{dialects.NumbersPoint, "1,249", "; to read it, use --numbers 1249,5 or 1,249.5 or 1.249,5"},
		{dialects.NumbersGroupedByComma, "12,5 €", "; to read it, use --numbers 1249,5 or 1.249,5"},
		{dialects.NumbersGroupedByComma, "1.249,50", "; to read it, use --numbers 1249,5 or 1.249,5"},
		{dialects.NumbersGroupedByPoint, "$2.39", "; to read it, use --numbers 1249.5 or 1,249.5"},
		{"", "on request", `; to read it as a missing value, use --missing="on request"`},
		{"", "-", `; to read it as a missing value, use --missing="-"`},
		{"", "12,5", validate.ErrDecimalComma.Error()},
		{"", "1,249", validate.ErrThousands.Error()},
		// No format option makes these values readable.
		{"", "１２", "is not a number"},
		{"", "12,5 kg", "is not a number"},
		{dialects.NumbersComma, "2500,5", "]"},
	} {
		if _, err := datatest.ReadColumn(t, column, readers.CSV{Numbers: c[0]}, c[1]); err == nil ||
			!strings.HasSuffix(err.Error(), c[2]) {
			t.Errorf("%q: %v", c, err)
		}
	}
}
