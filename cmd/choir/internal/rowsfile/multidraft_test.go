package rowsfile

import (
	"bytes"
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/shopsfile"
	"choir.example/internal/data/dialects"
	"choir.example/internal/data/infer"
	"choir.example/internal/data/readers"
	"choir.example/internal/data/schemas"
)

// rows returns a file with a header, and a line for each number below n.
func rows(header string, n int, line func(i int) string) string {
	var b strings.Builder
	b.WriteString(header + "\n")
	for i := range n {
		b.WriteString(line(i) + "\n")
	}
	return b.String()
}

// with returns a file of 60 rows with a total, a yes/no label and the given extra columns.
func with(header string, more func(i int) string) string {
	return rows(header+",total,back", 60, func(i int) string {
		return fmt.Sprintf("%s,%d.25,%s", more(i), 10+i*37%50, cycle("yes no no")(i))
	})
}

// labelled returns a file of 60 rows whose label takes the given values.
func labelled(words string) string {
	return rows("total,back", 60,
		func(i int) string { return fmt.Sprintf("%d.25,%s", 10+i*37%50, cycle(words)(i)) })
}

func cycle(words string) func(int) string {
	all := strings.Fields(words)
	return func(i int) string { return strings.ReplaceAll(all[i%len(all)], "_", " ") }
}

func from(pattern string, first int) func(int) string {
	return func(i int) string { return fmt.Sprintf(pattern, first+i) }
}

// drafted is the result of DraftShared for the files a.csv, b.csv and so on.
type drafted struct {
	*SharedDraft
	warned string
	yes    []int // for each file, the number of rows that an import reads as true
}

// draftChain drafts a schema, then reads each file with the drafted schema text and that shop's
// format options.
func draftChain(t *testing.T, flags Flags, schema string, files ...string) (drafted, error) {
	t.Helper()
	return draftChainFrom(t, SchemaSource{Flags: &flags}, schema, files...)
}

// draftChainFrom is like draftChain but accepts more options. The label column is "back" unless the
// options name another.
func draftChainFrom(
	t *testing.T, source SchemaSource, schema string, files ...string,
) (d drafted, err error) {
	t.Helper()
	dir := t.TempDir()
	write := func(name, text string) string {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	var shops []shopsfile.Shop
	for i, text := range files {
		shops = append(shops, shopsfile.Shop{File: write(fmt.Sprintf("%c.csv", 'a'+i), text)})
	}
	source.Draft = infer.DraftOptions{Label: cmp.Or(source.Draft.Label, "back"), Assume: true,
		NodesBy: source.Draft.NodesBy}
	if schema != "" {
		source.Schema = write("own.yaml", schema)
	}
	var warned bytes.Buffer
	if d.SharedDraft, err = DraftShared(&cli.Terminal{Err: &warned}, shops, source); err != nil {
		return d, err
	}
	d.warned = warned.String()
	s, err := ReadSchema(write("schema.yaml", string(d.Text)))
	if err != nil {
		t.Fatalf("%v in\n%s", err, d.Text)
	}
	for i, shop := range d.Shops {
		format, how, _ := readers.Configure(shop.Read)
		yes := 0
		_, err := format.Read(strings.NewReader(files[i]), "", s, how,
			func(_ int, row schemas.Row) error {
				yes += int(row.Label(s))
				return nil
			})
		if err != nil {
			t.Fatalf("file %d: %v with\n%s", i, err, d.Text)
		}
		d.yes = append(d.yes, yes)
	}
	return d, nil
}

func TestOneSchemaFitsAllFiles(t *testing.T) {
	day := func(pattern string, days int) func(int) string {
		return func(i int) string { return fmt.Sprintf(pattern, 1+i%days) }
	}
	german := rows("BACK;Total;Ort", 60, func(i int) string {
		return fmt.Sprintf("%s;1.%03d,50;%s", cycle("ja nein nein")(i), i, cycle("K\xf6ln Bonn")(i))
	})
	objects := rows("", 60, func(i int) string {
		return fmt.Sprintf(`{"Total":%d.5,"back":%v,"pay_type":"card"}`, 10+i%40, i%3 == 0)
	})
	for name, c := range map[string]struct {
		files []string
		flags Flags
		// text expected in the schema, not in the schema, and on the terminal
		has, not, warned string
		read             dialects.Options // format options of the second file
	}{
		"separator, encoding, comma, order, case": {files: []string{with("ort", cycle("Ulm Bonn")), german},
			has:   "{name: ort, kind: category, categories: [Bonn, Köln, Ulm]}",
			flags: Flags{Encoding: "windows-1252"}, read: dialects.Options{Encoding: "windows-1252"}},
		"other names": {files: []string{with("pay type", cycle("cash card")), objects},
			has: "aliases: [pay_type]"},
		"day and month": {files: []string{with("day", day("%02d/03/2026", 28)),
			with("day", day("03/%02d/2026", 28))}, has: "{name: day, kind: time, zone: UTC}",
			not: "\n  - {name: day_month", warned: "weekday, zone UTC"},
		"dates that show no order": {files: []string{with("day", day("%02d/03/2026", 28)),
			with("day", day("%02d/03/2026", 9))}, warned: "assuming day-first, as in a.csv",
			read: dialects.Options{Dates: "day-first"}},
		"flags hold for all": {files: []string{with("day", day("2026-03-%02d", 28)),
			with("day", day("2026-04-%02d", 28))}, flags: Flags{Zone: "Asia/Tokyo"},
			has: "zone: Asia/Tokyo", read: dialects.Options{Zone: "Asia/Tokyo"}},
		"words for yes": {files: []string{with("gift", cycle("1 0")), with("gift", cycle("ja nein")),
			with("gift", cycle("TRUE FALSE"))}, has: "{name: gift, kind: boolean}"},
		"boolean in one": {files: []string{with("items", cycle("1 0")), with("items", cycle("1 2 7 4"))},
			has: "{name: items, kind: numeric, max: 8}"},
		"constant in each": {files: []string{with("channel", cycle("web")), with("channel", cycle("app"))},
			has: "categories: [app, web]"},
		"empty in one": {files: []string{with("weight", func(int) string { return "" }),
			with("weight", cycle("1.5 2.5"))}, has: "{name: weight, kind: numeric",
			warned: "weight is absent or empty in a.csv"},
		"only in one": {files: []string{labelled("yes no no"), with("weight", cycle("1.5 2.5"))},
			has: "{name: weight, kind: numeric", warned: "weight is absent or empty in a.csv"},
		"case of categories": {files: []string{with("kind", cycle("shoes hats")),
			with("kind", cycle("Shoes Bags"))}, has: "[Bags, hats, shoes]"},
		"gaps in one": {files: []string{with("weight", cycle("1.5 2.5")),
			with("weight", cycle("1 2 3 4 5 6 7 8 9 10 11 ?"))}, has: "{name: weight, kind: numeric",
			read: dialects.Options{Missing: "?"}},
		"numbers and words": {files: []string{with("size", cycle("1.5 2.5")), with("size", cycle("S M"))},
			not: "name: size", warned: "numbers or dates in a.csv but text in b.csv"},
		"names in one": {files: []string{with("memo", cycle("gift rush bulk late lost torn worn fine")),
			with("memo", cycle("a@x.com b@x.com Nightowl"))}, has: "memo  # personal", not: "Nightowl"},
		"row numbers are no feature": {files: []string{with("n", from("%d", 1)), with("n", from("%d", 1))},
			has: "is different in every row", not: "\n  - {name: n,"},
	} {
		t.Run(name, func(t *testing.T) {
			d, err := draftChain(t, c.flags, "", c.files...)
			if err != nil {
				t.Fatal(err)
			}
			text := string(d.Text)
			if !strings.Contains(text, c.has) || c.not != "" && strings.Contains(text, c.not) ||
				!strings.Contains(d.warned, c.warned) || d.Shops[1].Read != c.read ||
				!strings.Contains(text, "name: back\n") || d.yes[0] != 20 || d.yes[1] != 20 {
				t.Errorf("%s%s%+v; true labels: %v", text, d.warned, d.Shops[1].Read, d.yes)
			}
		})
	}
}

func TestLabelsOfSeveralFiles(t *testing.T) {
	for _, c := range []struct {
		a, b, positive string
		kind           schemas.Kind
		yes            []int
		err            string
	}{
		{a: "1 0 0", b: "TRUE FALSE", kind: schemas.Boolean, yes: []int{20, 30}},
		{a: "yes no no", b: "nein", kind: schemas.Boolean, yes: []int{20, 0}},
		{a: "sent kept kept", b: "Sent Kept", kind: schemas.Boolean, yes: []int{20, 30}},
		{a: "sent kept kept", b: "kept", kind: schemas.Category, yes: []int{20, 0}},
		{a: "2 1 1", b: "1", kind: schemas.Category, yes: []int{20, 0}},
		{a: "yes no no", b: "sent kept", positive: "sent", kind: schemas.Boolean, yes: []int{20, 30}},
		{a: "0 1", b: "0 1 2", kind: schemas.Category, yes: []int{30, 60}},
		{a: "yes no", b: "sent kept", err: "b.csv: column back contains values other than yes and no"},
		{a: "0 1", b: "1 2", err: "b.csv: column back contains values other than yes and no"},
		{a: "2 1", b: "1", positive: "2", err: `b.csv: column back: no row has the value "2"`},
		{a: "1.5 2.5 7", b: "low high",
			err: "b.csv: column back contains text, but is numeric in a.csv"},
		{a: "yes no", b: "NA", err: "b.csv: column back is empty"},
	} {
		d, err := draftChain(t, Flags{Positive: c.positive}, "", labelled(c.a), labelled(c.b))
		if err != nil || c.err != "" {
			if err == nil || c.err == "" || !strings.Contains(err.Error(), c.err) {
				t.Errorf("%+v: %v", c, err)
			}
			continue
		}
		if d.Schema.Columns[1].Kind != c.kind || !slices.Equal(d.yes, c.yes) {
			t.Errorf("%+v: true labels %v with\n%s", c, d.yes, d.Text)
		}
	}
}

func TestFilesThatAreNoCommonTable(t *testing.T) {
	for file, want := range map[string]string{
		"total,sold\n1,2\n":               `b.csv has no column "back"; its columns are total, sold`,
		"wind,rain,back\n1,2,no\n":        `b.csv: the file shares only the label back with`,
		"total,back\n":                    "b.csv has no rows",
		"total,day,back\n1,3/4/2026,no\n": "b.csv: column day:",
	} {
		_, err := draftChain(t, Flags{}, "", labelled("yes no"), file)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %s", file, err, want)
		}
	}
}

func TestFilesGetTheirFormatForAGivenSchema(t *testing.T) {
	const schema = `{name: own, unit: row, label: back, columns: [{name: id, key: true},
  {name: total, kind: numeric, max: 99}, {name: back, kind: boolean}]}`
	first := with("id", from("a%d", 1))
	d, err := draftChain(t, Flags{}, schema, first, "back;total;id\nja;1,5;Köln\n")
	want := dialects.Options{Numbers: dialects.NumbersComma}
	if err != nil || string(d.Text) != schema || d.Shops[0].Read != (dialects.Options{}) ||
		d.Shops[1].Read != want {
		t.Errorf("%+v, %v", d.SharedDraft, err)
	}
	for file, want := range map[string]string{
		"id,total,back\n1,500,no\n":       "b.csv:2: column total",
		"id,total,back\n1,5,no\n1,6,no\n": "b.csv:3: the key (id) has the same value as in line 2",
	} {
		_, err := draftChain(t, Flags{}, schema, first, file)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %s", file, err, want)
		}
	}
}

func TestOneFileMustFitTheKey(t *testing.T) {
	const schema = `{name: own, unit: row, label: back, columns: [{name: id, key: true},
  {name: total, kind: numeric, max: 99}, {name: back, kind: boolean}]}`
	for _, file := range []string{with("id", cycle("a b")), labelled("yes no")} {
		if _, err := draftChain(t, Flags{}, schema, file); err == nil {
			t.Error("a file that an import would reject is accepted")
		}
	}
	if _, err := draftChain(t, Flags{}, schema, "id,total,back\n1,500,no\n"); err == nil {
		t.Error("a value outside the schema is accepted")
	}
}

func TestKeyOfAChain(t *testing.T) {
	ids := with("order_id", from("%d", 7000))
	lines := func(second string, value func(int) string) string {
		return with("order_id,"+second, func(i int) string { return fmt.Sprint(7000+i/3, ",", value(i)) })
	}
	sales := func(header string, item func(int) string) string {
		return rows(header+",total,back", 600, func(i int) string {
			return fmt.Sprintf("%d,2026-03-%02d,s%d,%s,%d.5,%v", i+1, 1+i/60, i/30%2, item(i), i%17, i%7 < 2)
		})
	}
	for name, c := range map[string]struct {
		key   string
		files []string
	}{
		"order id":              {"order_id", []string{ids}},
		"the same in two shops": {"order_id", []string{ids, ids}},
		"1 to n":                {"", []string{with("order_id", from("%d", 1))}},
		"0001 to n":             {"", []string{with("id", from("%04d", 1))}},
		"1 to n in one shop":    {"", []string{ids, with("order_id", from("%d", 1))}},
		"named as row numbers":  {"", []string{with("row_id", from("%d", 5000))}},
		"Row0 to Rown":          {"", []string{with("id", from("Row%d", 0))}},
		"rec_001 to n":          {"", []string{with("record_id", from("rec_%03d", 1))}},
		"a shop's own numbers":  {"order_id", []string{with("order_id", from("N-%04d", 1))}},
		"1 to 1,000": {"", []string{rows("id,total,back", 1000, func(i int) string {
			id := strings.Replace(fmt.Sprint(i+1), "1000", `"1,000"`, 1)
			return fmt.Sprintf("%s,%d.25,%v", id, i%50, i%3 == 0)
		})}},
		"absent in one shop": {"", []string{ids, labelled("yes no")}},
		"repeats in one shop": {"", []string{ids,
			with("order_id", func(i int) string { return fmt.Sprint(7000 + i/2) })}},
		"lines of an order": {"line order_id", []string{lines("line", cycle("1 2 3"))}},
		"one line each today": {"line_no order_id",
			[]string{with("order_id,line_no", from("%d,1", 7000))}},
		"lines that count rows": {"", []string{lines("line", from("%d", 1))}},
		"items of an order":     {"item order_id", []string{lines("item", cycle("a b c d"))}},
		"customers who came once": {"", []string{with("customer_id,day", func(i int) string {
			return fmt.Sprintf("c%d,2026-03-0%d", 700+i, 1+i%3)
		})}},
		"series": {"date item store", []string{sales("id,date,store,item",
			func(i int) string { return fmt.Sprint("p", i%30) })}},
		"events that differ by chance": {"", []string{with("at,item", func(i int) string {
			return fmt.Sprintf("2026-03-01 10:%02d,p%d", i/2*2, i%7)
		})}},
		"a row a day": {"date", []string{with("date", func(i int) string {
			return fmt.Sprintf("2026-%02d-%02d", 3+i/30, 1+i%30)
		})}},
	} {
		t.Run(name, func(t *testing.T) {
			d, err := draftChain(t, Flags{}, "", c.files...)
			if err != nil {
				t.Fatal(err)
			}
			key, warned := "", "no key"
			if schemas.GroupIndex(d.Schema) >= 0 {
				warned = ""
			}
			if keys := schemas.NewKeys(d.Schema); keys != nil {
				key, warned = strings.Join(keys.Columns(), " "), " key"
			}
			if key != c.key || strings.Count(string(d.Text), "key: true") != len(strings.Fields(key)) ||
				!strings.Contains(d.warned, warned) {
				t.Errorf("key %q, want %q\n%s%s", key, c.key, d.Text, d.warned)
			}
		})
	}
}
