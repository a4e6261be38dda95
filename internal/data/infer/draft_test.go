package infer_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"choir.example/internal/data/datatest"
	"choir.example/internal/data/dialects"
	"choir.example/internal/data/infer"
	"choir.example/internal/data/readers"
	"choir.example/internal/data/samples"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
	"choir.example/internal/testutil/tier"
)

// exported returns rows in the format of a shop's export.
func exported(rows int) string {
	var b strings.Builder
	b.WriteString("visit,day,store,price,items,customer,zip,member,bought\n")
	for i := range rows {
		fmt.Fprintf(&b, "v%d,2026-03-%02dT09:15:00Z,%s,%d.50,%d,c%d,0%d,%v,%v\n",
			i, 1+i%28, []string{"München", "Köln", "Zürich"}[i%3], 3+i*7%80, 1+i%5, i%150, 1000+i%4,
			i%2 == 0, i%3 == 0)
	}
	return b.String()
}

func TestDraft(t *testing.T) {
	d := datatest.DraftOf(t, exported(300), readers.CSV{})
	s := d.Schema
	if s.Name != "visits" || s.Label != "bought" ||
		!slices.Equal(s.Ignore, []string{"visit", "customer"}) {
		t.Errorf("schema %s predicts %s and ignores %v", s.Name, s.Label, s.Ignore)
	}
	want := map[string]schemas.Column{
		"day":   {Kind: schemas.Time, Zone: "UTC"},
		"store": {Kind: schemas.Category, Categories: []string{"Köln", "München", "Zürich"}},
		"price": {Kind: schemas.Numeric, Max: 100},
		"items": {Kind: schemas.Numeric, Max: 6},
		"zip": {Kind: schemas.Category,
			Categories: []string{"01000", "01001", "01002", "01003"}},
		"member": {Kind: schemas.Boolean},
		"bought": {Kind: schemas.Boolean, Required: true},

		"day_weekday": {Kind: schemas.Category,
			Categories: schemas.PartCategories(schemas.PartWeekday), Of: "day",
			Part: schemas.PartWeekday},
	}
	for _, c := range s.Columns {
		w := want[c.Name]
		w.Name = c.Name
		if fmt.Sprint(c) != fmt.Sprint(w) {
			t.Errorf("%+v, want %+v", c, w)
		}
	}
	if len(s.Columns) != len(want) || len(d.Parts) != 1 ||
		!slices.Equal(d.Labels, []string{"store", "price", "items", "zip", "member"}) {
		t.Errorf("%d columns, labels %v, parts %v", len(s.Columns), d.Labels, d.Parts)
	}
	if as := d.Ignored[1].As; as == nil || as.Kind != schemas.ID || !as.Hashed || as.Max != 1000 {
		t.Errorf("customer could be %+v, want a hashed id", as)
	}
}

// Each file has one column under test, and a label.
func TestDraftKinds(t *testing.T) {
	tier.Long.Require(t)
	column := func(value func(i int) string) string {
		var b strings.Builder
		b.WriteString("x;y\n")
		for i := range 3000 {
			fmt.Fprintf(&b, "%s;%s\n", value(i), []string{"ja", "nein"}[i%2])
		}
		return b.String()
	}
	for name, c := range map[string]struct {
		value func(i int) string
		how   readers.CSV
		want  string
	}{
		"many ids are hashed": {func(i int) string { return fmt.Sprint("u", i%2000) },
			readers.CSV{}, `{"name":"x","kind":"id","min":1,"max":10000,"hashed":true}`},
		"few codes are listed": {func(i int) string { return fmt.Sprint("b", i%40) }, readers.CSV{},
			`"categories":["b0","b1","b2","b3","b4","b5","b6","b7","b8","b9","b10",`},
		"sentences": {func(i int) string { return fmt.Sprint("where is my order ", i) },
			readers.CSV{},
			`{"name":"x","kind":"text","length":64,"buckets":20000,"words":2,"characters":4}`},
		"histories": {func(i int) string { return fmt.Sprintf("3 %d 17", 1+i%40) }, readers.CSV{},
			`{"name":"x","kind":"sequence","max":50,"length":5}`},
		"missing values": {func(i int) string { return []string{"NA", "-4.5", "7"}[i%3] },
			readers.CSV{}, `{"name":"x","kind":"numeric","min":-10,"max":10}`},
		"decimal commas": {func(i int) string { return fmt.Sprintf("%d,5", i%10) },
			readers.CSV{Numbers: dialects.NumbersComma}, `{"name":"x","kind":"numeric","max":11}`},
		"a share": {func(i int) string { return fmt.Sprintf("0.%02d", i%100) }, readers.CSV{},
			`{"name":"x","kind":"numeric","max":1}`},
		"days": {func(i int) string { return fmt.Sprintf("%02d.03.2026", 1+i%28) },
			readers.CSV{Dates: schemas.DatesDayFirst}, `{"name":"x","kind":"time","zone":"UTC"}`},
		"whole numbers": {func(i int) string { return fmt.Sprint(1 + i*7%1000) }, readers.CSV{},
			`{"name":"x","kind":"numeric","max":1100}`},
		"numbers that come in one": {func(int) string { return "1990" }, readers.CSV{},
			`{"name":"x","kind":"numeric","max":3000}`},
	} {
		text := column(c.value)
		d := datatest.DraftOf(t, text, c.how)
		got := d.Schema.Columns[0]
		if d.Schema.Label != "y" || d.Schema.Columns[1].Kind != schemas.Category {
			t.Errorf("%s: label %s", name, d.Schema.Label)
		}
		if s :=
			(&schemas.Schema{Columns: []schemas.Column{got}}).Encode(); !strings.Contains(string(s),
			c.want) {
			t.Errorf("%s: %s, want %s", name, s, c.want)
		}
		c.how.Positive = "ja"
		if d := datatest.DraftOf(t, text, c.how); d.Schema.Columns[1].Kind != schemas.Boolean {
			t.Errorf("%s: ja does not make a boolean of the label", name)
		}
	}
}

// A few words in a column of numbers are treated as mistakes or missing values. The words in a
// column of codes are not.
func TestDraftOfNumbersWithWords(t *testing.T) {
	var b strings.Builder
	b.WriteString("price,zip,size,bought\n")
	for i := range 300 {
		fmt.Fprintf(&b, "%d.50,%05d,%d,%v\n", i, 990+i%40, 36+i%8, i%3 == 0)
	}
	b.WriteString("on request,unknown,one size,no\n")
	d := datatest.DraftOf(t, b.String(), readers.CSV{})
	if s := d.Schema; !slices.Equal(s.Ignore, []string{"price"}) ||
		!strings.Contains(d.Ignored[0].Why, "and 1 non-numeric value;") ||
		!strings.Contains(d.Ignored[0].Why, "--kind") ||
		s.Columns[0].Kind != schemas.Category {
		t.Errorf("%s: %v", s.Encode(), d.Ignored)
	}
	if s := datatest.DraftOf(t, b.String(),
		readers.CSV{Missing: "on request"}).Schema; s.Columns[0].Name != "price" ||
		s.Columns[0].Kind != schemas.Numeric {
		t.Errorf("without the word: %s", s.Encode())
	}
}

// A draft rejects the same ambiguous input that an import rejects.
func TestDraftRefuses(t *testing.T) {
	for text, want := range map[string]error{
		"price,bought\n\"1,249\",yes\n19,no\n":      validate.ErrThousands,
		"price;bought\n1.249;yes\n12.500;no\n":      validate.ErrThousands,
		"price;bought\n1,5;yes\n19;no\n":            validate.ErrDecimalComma,
		"day,bought\n03/04/2026,yes\n":              schemas.ErrDates,
		"city,bought\nM\xfcnchen,yes\nKöln,no\n":    validate.ErrEncoding,
		"price,price\n1,yes\n":                      nil,
		"price,weight\n1.5,2.5\n":                   nil,
		"price,bought\n":                            nil,
		"[{\"a\":1,\"a\":2,\"b\":true}]":            nil,
		"price,bought\n1,yes\n2,no\n3,no,4,5,6,7\n": nil,
	} {
		_, err := infer.FromReader(readers.Format(""), strings.NewReader(text), "visits.csv",
			readers.CSV{})
		if err == nil || want != nil && !errors.Is(err, want) {
			t.Errorf("%q: %v, want %v", text, err, want)
		}
	}
}

// JSON Lines values are typed, and all values of a column must have the same type.
func TestDraftOfObjects(t *testing.T) {
	var b strings.Builder
	for i := range 100 {
		fmt.Fprintf(&b, `{"visit":%d,"items":[%d,17],"price":%d.5,"odd":%s,"deep":{"a":1},"note":%s,"ok":%v}`+"\n",
			i, 1+i%9, i%50, []string{"true", `"often"`}[i%2],
			[]string{"7", fmt.Sprintf(`"please bring it to door %d"`, i)}[min(i, 1)], i%3 == 0)
	}
	s := datatest.DraftOf(t, b.String(), readers.CSV{}).Schema
	if s.Label != "ok" || !slices.Equal(s.Ignore, []string{"visit", "items", "odd", "deep", "note"}) {
		t.Errorf("%s", s.Encode())
	}
}

// The schema drafted for a synthetic shop is good enough for a network to learn from, and its id
// columns can be used as labels.
func TestDraftOfShop(t *testing.T) {
	tier.Long.Require(t)
	shop, err := samples.GenerateShop(7, 500, 300, 8000)
	if err != nil {
		t.Fatal(err)
	}
	var sessions, purchases bytes.Buffer
	if err := shop.Sessions(&sessions, &purchases, nil); err != nil {
		t.Fatal(err)
	}
	s := datatest.DraftOf(t, sessions.String(), readers.CSV{}).Schema
	if s.Label != "purchase" || s.CheckBinary() != nil ||
		!slices.Equal(s.Ignore, []string{"session", "user"}) {
		t.Errorf("%s: %v", s.Encode(), s.CheckBinary())
	}
	s = datatest.DraftOf(t, purchases.String(), readers.CSV{}).Schema
	if item := s.Columns[schemas.LabelIndex(s)]; s.Label != "item" || item.Kind != schemas.ID ||
		len(item.Categories) < 200 || !slices.Equal(s.Ignore, []string{"paid"}) ||
		!s.Gathers() {
		t.Errorf("%s", s.Encode())
	}
}

// The rows of a file always fit the schema drafted from it.
func FuzzDraft(f *testing.F) {
	for _, seed := range []string{
		exported(6), "a;b\n1.5;x\nNA;y\n", "x,y\n1 2 3,t\n4,f\n",
		`[{"a":[1,2],"b":"x"},{"a":null,"b":"y","c":true}]`, "a,b\n 1,0\n007,1\n",
		"a,a id,b\n1,3,x\n2,2,y\n", "t,b\n2026-01-01,1\n1767225600,0\n", "a\tb\n1e99\t2\n-1e99\t3\n",
		`{"a":1,"b":true}` + "\n" + `{"a":"x","b":0}`,
		"{\"a\":1,\"b\":true}\n{\"a\xa0\":\"x\",\"b\":0}",
	} {
		f.Add(seed, "")
	}
	f.Add("user,at,item\n"+strings.Repeat("u1,1,a\nu2,2,b\n", 3), "item")
	f.Add("a;t;b\n$1,5;21/3/2020 4:30 PM;x\n2%;3/4/20;y\n3.0;16:30;\n", "b")
	f.Add("a,b,c\na,a,a\nx,1,\n", "")
	f.Add("a\"1;b\"2\n1;0\n2;1\n", "")
	f.Add("a,y\n"+strings.Repeat("web,1\napp,0\n", 5)+"once,1\n", "")
	f.Add("zone,id,y\n"+strings.Repeat("1.0,7,2\n2,NA,3\n3,9,\n", 5), "y")
	// The fuzzed word is tried both as the value for true and as the label's name.
	f.Fuzz(func(t *testing.T, text, word string) {
		for positive, want := range map[string]infer.DraftOptions{word: {},
			"": {Label: word, Assume: true}} {
			fitsItsDraft(t, text, readers.CSV{Positive: positive}, want)
		}
		fitsItsDraft(t, text, readers.CSV{}, infer.DraftOptions{})
	})
}

func fitsItsDraft(t *testing.T, text string, how readers.CSV, want infer.DraftOptions) {
	t.Helper()
	d, err := infer.FromFile(readers.Format(""), strings.NewReader(text), "f.csv", how, want)
	if err != nil {
		return
	}
	if s, err := schemas.ParseSchema(d.Schema.Encode()); err != nil ||
		s.Digest() != d.Schema.Digest() {
		t.Errorf("%s cannot be sent: %v", d.Schema.Encode(), err)
	}
	rows := 0
	skipped, err := readers.Format("").Read(strings.NewReader(text), "f.csv", d.Schema, d.How,
		func(int, schemas.Row) error { rows++; return nil })
	if err != nil || rows+skipped.Rows+skipped.NoOutcome+skipped.NoOwner != d.Rows {
		t.Errorf("%d rows of %d fit %s with %+v: %v\n%q", rows, d.Rows, d.Schema.Encode(), d.How,
			err, text)
	}
}

// Rows also fit the drafted schema for tables built from awkward values, which byte-level mutation
// rarely produces.
func FuzzDraftOfTables(f *testing.F) {
	names := strings.Fields(`y label customer_id item date zone price email order_id hour x history
		date_hour Y`)
	values := strings.Split(`|NA|?|0|1|2|7|77.0|-3|007|1.5|1e3|1e17|$5|5%|1,5|1,500|1.500|1 234|`+
		`yes|no|是|a|b|u1|i1|C10482|Anna Haas|a@b.c|where is my parcel|3 4|2026-03-04|21/3/2026|3/4/2026|`+
		`16:30|1767225600|20260304|46082|13812345678|12" x|!`, "|")
	for _, seed := range []uint64{1, 2, 3, 2502, 2599, 2679, 2801, 5810} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, seed uint64) {
		r := rand.New(rand.NewPCG(seed, 0))
		header, pools := make([]string, 2+r.IntN(3)), [4][]string{}
		for i, k := range r.Perm(len(names))[:len(header)] {
			header[i] = names[k]
			for range 1 + r.IntN(3) {
				pools[i] = append(pools[i], values[r.IntN(len(values))])
			}
			for n := range r.IntN(2) * 15 {
				pools[i] = append(pools[i], fmt.Sprint([]string{"", "i", "u", "170000000"}[seed>>(2*i)%4], n))
			}
		}
		var objects strings.Builder
		table := datatest.MakeCSV(strings.Join(header, ","), 1+r.IntN(90),
			func(int, *rand.Rand) (row []any) {
				object := map[string]any{}
				for i, name := range header {
					value := pools[i][r.IntN(len(pools[i]))]
					row, object[name] = append(row, value), value
					if json.Valid([]byte(value)) {
						object[name] = json.RawMessage(value)
					}
				}
				_ = json.NewEncoder(&objects).Encode(object) // writing to memory cannot fail
				return row
			})
		for _, text := range []string{table, objects.String()} {
			fitsItsDraft(t, text, readers.CSV{}, infer.DraftOptions{})
			fitsItsDraft(t, text, readers.CSV{},
				infer.DraftOptions{Label: header[0], Assume: r.IntN(2) == 0})
		}
	})
}

// Everything ambiguous is reported at once, column by column.
func TestDraftReportsAllAmbiguities(t *testing.T) {
	_, err := infer.FromReader(readers.Format(""),
		strings.NewReader("day;price;bought\n03.04.2026;12,50;ja\n04.04.2026;1,50;nein\n"),
		"till.csv", readers.CSV{})
	if !errors.Is(err, schemas.ErrDates) || !errors.Is(err, validate.ErrDecimalComma) ||
		!strings.Contains(err.Error(), "column day") || !strings.Contains(err.Error(), "column price") {
		t.Errorf("%v", err)
	}
}

func TestFewFrequentValuesAreACategory(t *testing.T) {
	for header, want := range map[string]int{"hub": 4, "customer": 0} {
		text := header + ",kg,late\nDistribution_Hub9,1,1\n"
		for n := range 2000 {
			text += fmt.Sprintf("Distribution_Hub%d,0.%d,%d\n", n%4, n%77, n%4/2)
		}
		if got := datatest.DraftOf(t, text,
			readers.CSV{}).Schema.Columns[0]; len(got.Categories) != want {
			t.Errorf("%s became %+v", header, got)
		}
	}
}
