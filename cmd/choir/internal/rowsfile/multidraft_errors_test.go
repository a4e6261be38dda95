package rowsfile

import (
	"fmt"
	"strings"
	"testing"

	"choir.example/internal/data/dialects"
	"choir.example/internal/data/schemas"
	"choir.example/internal/testutil/tier"
)

// spoil returns a generator like values, except that the value on line 9 of the file is stray.
func spoil(values func(int) string, stray string) func(int) string {
	return func(i int) string {
		if i == 7 {
			return stray
		}
		return values(i)
	}
}

// aloneAndBeside drafts a schema from a file on its own, and again after a valid file. The file's
// name is replaced by FILE in the messages.
func aloneAndBeside(
	t *testing.T, sound, file string, check func(d drafted, read dialects.Options),
) {
	t.Helper()
	for i, files := range [][]string{{file}, {sound, file}} {
		d, err := draftChain(t, Flags{}, "", files...)
		if err != nil {
			t.Fatal(err)
		}
		d.warned = strings.ReplaceAll(d.warned, fmt.Sprintf("%c.csv", 'a'+i), "FILE")
		check(d, d.Shops[i].Read)
	}
}

func TestAOutlierCellKeepsItsColumn(t *testing.T) {
	tier.Long.Require(t)
	prices := func(i int) string { return fmt.Sprintf("%d.5", i*7%45) }
	days := func(i int) string { return fmt.Sprintf("%02d/03/2026", 28-i%28) }
	for _, c := range []struct {
		values       func(int) string
		stray, kind  string
		want         string
		missing, bad bool
	}{
		{values: prices, stray: "tbd", kind: "numeric", want: "a number", missing: true},
		{values: prices, stray: "待定", kind: "numeric", want: "a number", missing: true},
		{values: prices, stray: "12..5", kind: "numeric", want: "a number", bad: true},
		// "no" is also a label value
		{values: prices, stray: "no", kind: "numeric", want: "a number", bad: true},
		{values: cycle("1 2 3 2"), stray: "two", kind: "numeric", want: "a number", missing: true},
		{values: days, stray: "soon", kind: "time", want: "a date", missing: true},
		{values: days, stray: "31/02/2026", kind: "time", want: "a date", bad: true},
		{values: cycle("yes no"), stray: "maybe", kind: "boolean", want: "yes or no", missing: true},
	} {
		t.Run(c.stray, func(t *testing.T) {
			warned := fmt.Sprintf("warning: FILE:9: column x: %q is not %s; ", c.stray, c.want)
			aloneAndBeside(t, with("x", c.values), with("x", spoil(c.values, c.stray)),
				func(d drafted, read dialects.Options) {
					if !strings.Contains(string(d.Text), "\n  - {name: x, kind: "+c.kind) ||
						!strings.Contains(d.warned, warned) || (read.Missing == c.stray) != c.missing ||
						(read.SkipBad == 1) != c.bad {
						t.Errorf("%s%s%+v", d.Text, d.warned, read)
					}
				})
		})
	}
}

func TestOutliersInOtherFormats(t *testing.T) {
	const schema = `{name: own, unit: row, label: back, columns: [
  {name: total, kind: numeric, max: 99}, {name: back, kind: boolean}]}`
	total := func(pattern, stray string) func(int) string {
		return spoil(func(i int) string { return fmt.Sprintf(pattern, i) }, stray)
	}
	for _, file := range []string{
		rows("total;back", 60,
			func(i int) string { return total("%d,5", "tbd")(i) + cycle(";ja ;nein")(i) }),
		rows("", 60, func(i int) string {
			return fmt.Sprintf(`{"total":%s,"back":%v}`, total("%d.5", `"tbd"`)(i), i%2 == 0)
		}),
	} {
		for _, given := range []string{"", schema} {
			d, err := draftChain(t, Flags{}, given, labelled("yes no"), file)
			if err != nil || d.Schema.Columns[0].Kind != schemas.Numeric || d.yes[1] != 30 ||
				!strings.Contains(d.warned, `b.csv:9: column total: "tbd" is not a number`) {
				t.Errorf("%v: %s", err, d.warned)
			}
		}
	}
}

func TestWhatIsNoOutlier(t *testing.T) {
	for header, values := range map[string]func(int) string{
		"order_id": spoil(from("%d", 7000), "C7007"),
		"rooms":    cycle("1 2 3 more"),
		"x":        spoil(from("%d", 10115), "01067"),
		"gift":     cycle("yes no no maybe"),
	} {
		d, err := draftChain(t, Flags{}, "", with(header, values))
		if err != nil || d.Shops[0].Read != (dialects.Options{}) {
			t.Errorf("%s: %v: %s", header, err, d.warned)
		}
	}
}

func TestATypoIsNoClass(t *testing.T) {
	file := func(label func(int) string) string {
		return rows("total,back", 200,
			func(i int) string { return fmt.Sprintf("%d.5,%s", i%11, label(i)) })
	}
	for _, c := range []struct {
		words, typo string
		kind        schemas.Kind
		warned      string
	}{
		{"yes no no", "yse", schemas.Boolean, `FILE:9: column back: "yse" is not yes or no`},
		{"yes no no", "", schemas.Boolean, "skipping rows with no value for back: 1 in FILE"},
	} {
		aloneAndBeside(t, file(cycle(c.words)), file(spoil(cycle(c.words), c.typo)),
			func(d drafted, _ dialects.Options) {
				if d.Schema.Columns[1].Kind != c.kind || !strings.Contains(d.warned, c.warned) {
					t.Errorf("%+v:\n%s%s", c, d.Text, d.warned)
				}
			})
	}
}

func TestAKeyIsNotUniqueByChance(t *testing.T) {
	tier.Long.Require(t)
	moment := func(i int) string {
		return fmt.Sprintf("2026-03-%02d %02d:%02d", 1+i/24, i%24, i*i%59)
	}
	day := func(i int) string { return fmt.Sprintf("2026-%02d-%02d", 1+i/28, 1+i%28) }
	channel := cycle("web app shop")
	for header, values := range map[string]func(int) string{
		"at,channel":  func(i int) string { return moment(i) + "," + channel(i) },
		"at,category": func(i int) string { return moment(i/2) + "," + channel(i) },
		"order_id,day,category": func(i int) string {
			return fmt.Sprint(7000+i/2, ",", day(i/2), ",", channel(i))
		},
		"day,store,channel": func(i int) string { // the last row repeats its day and store
			return fmt.Sprint(day(min(i, 298)/10), ",s", min(i, 298)%10, ",", channel(i))
		},
	} {
		file := rows(header+",total,back", 300,
			func(i int) string { return fmt.Sprintf("%s,%d.5,%v", values(i), i%17, i%7 < 2) })
		aloneAndBeside(t, file, file, func(d drafted, _ dialects.Options) {
			if schemas.NewKeys(d.Schema) != nil {
				t.Errorf("%s: %s", header, d.warned)
			}
		})
	}
}

func TestFilesThatDifferOrAgreeTooMuch(t *testing.T) {
	orders := func(first int) string {
		return rows("id,total,back", 60,
			func(i int) string { return fmt.Sprintf("%d,%d.5,%v", first+i, (first+i)%17, i%2 == 0) })
	}
	kinds := func(words string) string { return with("kind", cycle(words)) }
	for _, c := range []struct {
		files       []string
		warned, not string
	}{
		{files: []string{with("price", cycle("1.5 2.5")), labelled("yes no")},
			warned: `another name there, add that to its aliases`},
		{files: []string{kinds("hats bags"), kinds("Hats shoes"), kinds("帽子 鞋")},
			warned: "c.csv: column kind has no value in common", not: "b.csv: column kind"},
		{files: []string{kinds("hats"), kinds("bags")}, not: "no value in common"},
		{files: []string{orders(7000), orders(7010)}, warned: "a.csv and b.csv have 50 rows in common"},
		{files: []string{orders(7000), orders(8000)}, not: "rows in common"},
		{files: []string{labelled("yes no"), labelled("yes no")}, not: "rows in common"},
		{files: []string{with("n", from("%d", 1))},
			warned: "left out  0%     the value is different in every row"},
	} {
		d, err := draftChain(t, Flags{}, "", c.files...)
		if err == nil && d.Overlap != nil {
			d.warned += d.Overlap.Error()
		}
		if err != nil || !strings.Contains(d.warned, c.warned) ||
			c.not != "" && strings.Contains(d.warned, c.not) {
			t.Errorf("want %q and not %q: %v\n%s", c.warned, c.not, err, d.warned)
		}
	}
}

func TestAliasesFixOtherHeaders(t *testing.T) {
	first := labelled("yes no no")
	for _, header := range []string{"Summe,Retoure", "Summe,back"} {
		other := strings.Replace(first, "total,back", header, 1)
		_, err := draftChain(t, Flags{}, "", first, other)
		if err == nil || !strings.Contains(err.Error(), "aliases") {
			t.Errorf("%s: %v", header, err)
		}
		d, err := draftChain(t, Flags{}, `{name: own, unit: row, label: back, columns: [
  {name: total, kind: numeric, max: 99, aliases: [Summe]},
  {name: back, kind: boolean, aliases: [Retoure]}]}`, first, other)
		if err != nil || d.yes[1] != 20 {
			t.Errorf("%s: %v, %v", header, d.yes, err)
		}
	}
}

func TestShortNotesAreOfferedAsText(t *testing.T) {
	d, err := draftChain(t, Flags{}, "", with("note", func(i int) string {
		return cycle("call wrap leave rush hold check ring")(i) + " " +
			cycle("gift door box size twice soon first later back")(i)
	}))
	const line = "{name: note, kind: text, length: 64, buckets: 20000, words: 2, characters: 4}"
	if err != nil || !strings.Contains(string(d.Text), line) {
		t.Errorf("%v\n%s", err, d.Text)
	}
}
