package data

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"choir.example/internal/data/schemas"
	"choir.example/internal/testutil/tier"
)

// draftOf drafts a schema and reads the file with it. Every row must fit.
func draftOf(t *testing.T, text string, how CSV) *Draft {
	t.Helper()
	d, err := Format("").Draft(strings.NewReader(text), "visits.csv", how)
	if err != nil {
		t.Fatalf("draft of %.200q: %v", text, err)
	}
	rows := 0
	_, err = Format("").Read(strings.NewReader(text), "visits.csv", d.Schema, how,
		func(int, Row) error { rows++; return nil })
	if err != nil || rows != d.Rows {
		t.Fatalf("%d rows of %d fit %s: %v\n%.300s", rows, d.Rows, d.Schema.Encode(), err, text)
	}
	return d
}

// exported has rows as a shop exports them.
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
	d := draftOf(t, exported(300), CSV{})
	s := d.Schema
	if s.Name != "visits" || s.Label != "bought" ||
		!slices.Equal(s.Ignore, []string{"visit", "customer"}) {
		t.Errorf("schema %s predicts %s and ignores %v", s.Name, s.Label, s.Ignore)
	}
	want := map[string]Column{
		"day":    {Kind: Time, Zone: "UTC"},
		"store":  {Kind: Category, Categories: []string{"Köln", "München", "Zürich"}},
		"price":  {Kind: Numeric, Max: 100},
		"items":  {Kind: Numeric, Max: 6},
		"zip":    {Kind: Category, Categories: []string{"01000", "01001", "01002", "01003"}},
		"member": {Kind: Boolean},
		"bought": {Kind: Boolean, Required: true},

		"day_weekday": {Kind: Category, Categories: PartCategories(PartWeekday), Of: "day",
			Part: PartWeekday},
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
	if as := d.Ignored[1].As; as == nil || as.Kind != ID || !as.Hashed || as.Max != 1000 {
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
		how   CSV
		want  string
	}{
		"many ids are hashed": {func(i int) string { return fmt.Sprint("u", i%2000) }, CSV{},
			`{"name":"x","kind":"id","min":1,"max":10000,"hashed":true}`},
		"few codes are listed": {func(i int) string { return fmt.Sprint("b", i%40) }, CSV{},
			`"categories":["b0","b1","b2","b3","b4","b5","b6","b7","b8","b9","b10",`},
		"sentences": {func(i int) string { return fmt.Sprint("where is my order ", i) },
			CSV{}, `{"name":"x","kind":"text","length":64,"buckets":20000,"words":2,"characters":4}`},
		"histories": {func(i int) string { return fmt.Sprintf("3 %d 17", 1+i%40) }, CSV{},
			`{"name":"x","kind":"sequence","max":50,"length":5}`},
		"missing values": {func(i int) string { return []string{"NA", "-4.5", "7"}[i%3] },
			CSV{}, `{"name":"x","kind":"numeric","min":-10,"max":10}`},
		"decimal commas": {func(i int) string { return fmt.Sprintf("%d,5", i%10) },
			CSV{Numbers: NumbersComma}, `{"name":"x","kind":"numeric","max":11}`},
		"a share": {func(i int) string { return fmt.Sprintf("0.%02d", i%100) }, CSV{},
			`{"name":"x","kind":"numeric","max":1}`},
		"days": {func(i int) string { return fmt.Sprintf("%02d.03.2026", 1+i%28) },
			CSV{Dates: DatesDayFirst}, `{"name":"x","kind":"time","zone":"UTC"}`},
		"whole numbers": {func(i int) string { return fmt.Sprint(1 + i*7%1000) }, CSV{},
			`{"name":"x","kind":"numeric","max":1100}`},
		"numbers that come in one": {func(int) string { return "1990" }, CSV{},
			`{"name":"x","kind":"numeric","max":3000}`},
	} {
		text := column(c.value)
		d := draftOf(t, text, c.how)
		got := d.Schema.Columns[0]
		if d.Schema.Label != "y" || d.Schema.Columns[1].Kind != Category ||
			!strings.Contains(d.Notes["y"], `--positive "ja"`) {
			t.Errorf("%s: label %s", name, d.Schema.Label)
		}
		if s := (&Schema{Columns: []Column{got}}).Encode(); !strings.Contains(string(s), c.want) {
			t.Errorf("%s: %s, want %s", name, s, c.want)
		}
		c.how.Positive = "ja"
		if d := draftOf(t, text, c.how); d.Schema.Columns[1].Kind != Boolean {
			t.Errorf("%s: ja does not make a boolean of the label", name)
		}
	}
}

// A few words among many numbers are mistakes or stand for missing values. A column of codes is
// neither.
func TestDraftOfNumbersWithWords(t *testing.T) {
	var b strings.Builder
	b.WriteString("price,zip,size,bought\n")
	for i := range 300 {
		fmt.Fprintf(&b, "%d.50,%05d,%d,%v\n", i, 990+i%40, 36+i%8, i%3 == 0)
	}
	b.WriteString("on request,unknown,one size,no\n")
	d := draftOf(t, b.String(), CSV{})
	if s := d.Schema; !slices.Equal(s.Ignore, []string{"price"}) ||
		!strings.Contains(d.Ignored[0].Why, `and 1 other value, such as "on request"`) ||
		s.Columns[0].Kind != Category {
		t.Errorf("%s: %v", s.Encode(), d.Ignored)
	}
	if s := draftOf(t, b.String(), CSV{Missing: "on request"}).Schema; s.Columns[0].Name != "price" ||
		s.Columns[0].Kind != Numeric {
		t.Errorf("without the word: %s", s.Encode())
	}
}

// Where an import refuses to guess, a draft does not guess either.
func TestDraftRefuses(t *testing.T) {
	for text, want := range map[string]error{
		"price,bought\n\"1,249\",yes\n19,no\n":      ErrThousands,
		"price;bought\n1.249;yes\n12.500;no\n":      ErrThousands,
		"price;bought\n1,5;yes\n19;no\n":            ErrDecimalComma,
		"day,bought\n03/04/2026,yes\n":              ErrDates,
		"city,bought\nM\xfcnchen,yes\nKöln,no\n":    ErrEncoding,
		"price,price\n1,yes\n":                      nil,
		"price,weight\n1.5,2.5\n":                   nil,
		"price,bought\n":                            nil,
		"[{\"a\":1,\"a\":2,\"b\":true}]":            nil,
		"price,bought\n1,yes\n2,no\n3,no,4,5,6,7\n": nil,
	} {
		_, err := Format("").Draft(strings.NewReader(text), "visits.csv", CSV{})
		if err == nil || want != nil && !errors.Is(err, want) {
			t.Errorf("%q: %v, want %v", text, err, want)
		}
	}
}

// Values in lines of JSON have types, and all values of a column must have the same one.
func TestDraftOfObjects(t *testing.T) {
	var b strings.Builder
	for i := range 100 {
		fmt.Fprintf(&b, `{"visit":%d,"items":[%d,17],"price":%d.5,"odd":%s,"deep":{"a":1},"note":%s,"ok":%v}`+"\n",
			i, 1+i%9, i%50, []string{"true", `"often"`}[i%2],
			[]string{"7", fmt.Sprintf(`"please bring it to door %d"`, i)}[min(i, 1)], i%3 == 0)
	}
	s := draftOf(t, b.String(), CSV{}).Schema
	if s.Label != "ok" || !slices.Equal(s.Ignore, []string{"visit", "items", "odd", "deep", "note"}) {
		t.Errorf("%s", s.Encode())
	}
}

// The draft for a generated shop is good enough for a network to learn from it, and its ids are
// such that a model can predict them.
func TestDraftOfShop(t *testing.T) {
	tier.Long.Require(t)
	shop, err := GenerateShop(7, 500, 300, 8000)
	if err != nil {
		t.Fatal(err)
	}
	var sessions, purchases bytes.Buffer
	if err := shop.Sessions(&sessions, &purchases, nil); err != nil {
		t.Fatal(err)
	}
	s := draftOf(t, sessions.String(), CSV{}).Schema
	if s.Label != "purchase" || s.CheckBinary() != nil ||
		!slices.Equal(s.Ignore, []string{"session", "user"}) {
		t.Errorf("%s: %v", s.Encode(), s.CheckBinary())
	}
	s = draftOf(t, purchases.String(), CSV{}).Schema
	if item := s.Columns[schemas.LabelIndex(s)]; s.Label != "item" || item.Kind != ID ||
		len(item.Categories) < 200 || !slices.Equal(s.Ignore, []string{"paid"}) ||
		!s.Gathers() {
		t.Errorf("%s", s.Encode())
	}
}

// A draft keeps only a bounded part of a file, however long that is.
func TestDraftIsBounded(t *testing.T) {
	tier.Long.Require(t)
	d := &drafting{name: "long.csv", byName: map[string]int{}}
	text := bytes.NewBufferString("code,customer,price,bought\n")
	for i := range 200_000 {
		fmt.Fprintf(text, "%d-%d,customer-%d-of-many,%d.25,yes\n", i, i*7, i, i%9999)
	}
	err := d.readTable(text)
	if err != nil || d.rows != 200_000 {
		t.Fatalf("%d rows: %v", d.rows, err)
	}
	for _, o := range d.columns {
		bytes := 0
		for word := range o.words {
			bytes += len(word) + wordCosts
		}
		if bytes > roomOfOne || len(o.sample) > sampleRows {
			t.Errorf("column %s holds %d bytes", o.name, bytes)
		}
	}
	if d.columns[1].words != nil {
		t.Error("200,000 customers are held, want none")
	}
}

func TestRoomyRanges(t *testing.T) {
	for _, c := range []struct{ low, high, from, to float64 }{
		{3, 87, 0, 100}, {.5, 1249.5, 0, 2000}, {0, 1, 0, 1}, {-4, -1, -5, 0},
		{1e15 + 1, 1e15 + 3, 1e15, 1e15 + 3}, {.01, 1.3, 0, 2}, {5, 5, 0, 6},
	} {
		from, to := roomyRange(c.low, c.high)
		if from != c.from || to != c.to || math.Signbit(to) {
			t.Errorf("[%v, %v] becomes [%v, %v], want [%v, %v]", c.low, c.high, from, to, c.from, c.to)
		}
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
	// the word is tried as the one for true, and as the label's name
	f.Fuzz(func(t *testing.T, text, word string) {
		for positive, want := range map[string]DraftOptions{word: {}, "": {Label: word, Assume: true}} {
			fitsItsDraft(t, text, CSV{Positive: positive}, want)
		}
		fitsItsDraft(t, text, CSV{}, DraftOptions{})
	})
}

func fitsItsDraft(t *testing.T, text string, how CSV, want DraftOptions) {
	t.Helper()
	d, err := Format("").DraftFor(strings.NewReader(text), "f.csv", how, want)
	if err != nil {
		return
	}
	if s, err := ParseSchema(d.Schema.Encode()); err != nil || s.Digest() != d.Schema.Digest() {
		t.Errorf("%s cannot be sent: %v", d.Schema.Encode(), err)
	}
	rows := 0
	skipped, err := Format("").Read(strings.NewReader(text), "f.csv", d.Schema, d.How,
		func(int, Row) error { rows++; return nil })
	if err != nil || rows+skipped.Rows+skipped.NoOutcome+skipped.NoOwner != d.Rows {
		t.Errorf("%d rows of %d fit %s with %+v: %v\n%q", rows, d.Rows, d.Schema.Encode(), d.How,
			err, text)
	}
}

// The same holds for tables that are put together from awkward values, which mutations of bytes
// rarely reach.
func FuzzDraftOfTables(f *testing.F) {
	names := strings.Fields(`y label customer_id item date zone price email order_id hour x history
		date_hour Y`)
	values := strings.Split(`|NA|?|0|1|2|7|77.0|-3|007|1.5|1e3|1e17|$5|5%|1,5|1,500|1.500|1 234|`+
		`yes|no|是|a|b|u1|i1|C10482|Anna Haas|a@b.c|where is my parcel|3 4|2026-03-04|21/3/2026|3/4/2026|`+
		`16:30|1767225600|20260304|46082|13812345678|12" x|!`, "|")
	for _, seed := range []uint64{1, 2, 3, 2502, 2679, 2801, 5810} {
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
		table := madeTable(strings.Join(header, ","), 1+r.IntN(90), func(int, *rand.Rand) (row []any) {
			object := map[string]any{}
			for i, name := range header {
				value := pools[i][r.IntN(len(pools[i]))]
				row, object[name] = append(row, value), value
				if json.Valid([]byte(value)) {
					object[name] = json.RawMessage(value)
				}
			}
			_ = json.NewEncoder(&objects).Encode(object) // into memory
			return row
		})
		for _, text := range []string{table, objects.String()} {
			fitsItsDraft(t, text, CSV{}, DraftOptions{})
			fitsItsDraft(t, text, CSV{}, DraftOptions{Label: header[0], Assume: r.IntN(2) == 0})
		}
	})
}

// Everything ambiguous is reported at once, column by column.
func TestDraftTellsAllDoubts(t *testing.T) {
	_, err := Format("").Draft(strings.NewReader("day;price;bought\n03.04.2026;12,50;ja\n04.04.2026;1,50;nein\n"), "till.csv", CSV{})
	if !errors.Is(err, ErrDates) || !errors.Is(err, ErrDecimalComma) ||
		!strings.Contains(err.Error(), "column day") || !strings.Contains(err.Error(), "column price") {
		t.Errorf("%v", err)
	}
}
