package store

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"choir.example/internal/usererr"
	"choir.example/node/internal/nodetest"
)

func TestATableKeepsItsSpellingOfIDs(t *testing.T) {
	for _, folds := range []bool{true, false} {
		f := &till{forgetful: newForgetful(t)}
		for n, setting := range []bool{folds, !folds} {
			_, err := f.SetSchema("t", nodetest.ParseSchema(t, fmt.Sprintf(`{"name":"t","unit":"row",
				"label":"amount","foldIds":%v,"columns":[{"name":"who","kind":"id",`+hashedOwner+`},
				{"name":"items","kind":"numeric","max":9},{"name":"amount","kind":"numeric","max":9}]}`,
				setting)))
			f.ok(err)
			file := fmt.Sprintf("who,items,amount\n77.0,%d,1\nAda\u00a0L,%[1]d,1\n", n)
			f.passes(file, false)
		}
		if got := f.named("t").Schema().FoldIDs; got != folds {
			t.Errorf("foldIds changed to %v", got)
		}
		for _, id := range []string{"77", "77.0", "Ada\u00a0L"} {
			if owned := f.owner(id); len(owned.Tables) != 1 || len(owned.Tables[0].Rows) != 2 {
				t.Errorf("foldIds %v: %q owns %+v", folds, id, owned)
			}
		}
	}
}

func TestAnotherSpellingOfIDsStopsAFile(t *testing.T) {
	type file struct {
		ids     string
		refusal string // if set, the file is then imported with AsIs
	}
	const float, integer = "this id has a decimal point", "this id has no decimal point"
	for name, files := range map[string][]file{
		"always integers": {{ids: "77"}, {ids: "78 C1.0"}},
		"always floats":   {{ids: "77.0"}, {ids: "78.0"}, {ids: "anna"}, {ids: "79.0"}},
		"floats are confirmed once": {{ids: "77"}, {"77.0", "day.csv:2: column who: " + float},
			{ids: "78.0"}},
		"integers after floats": {{ids: "77.0"}, {"77", integer}, {ids: "78"}, {ids: "79.0"}},
		"both in one file":      {{"77 77.0", "some ids have a decimal point"}, {ids: "78 79.0"}},
	} {
		t.Run(name, func(t *testing.T) {
			f := &till{forgetful: newForgetful(t)}
			_, err := f.SetSchema("t", nodetest.ParseSchema(t, `{"name":"t","unit":"row","label":"amount",
				"columns":[{"name":"who","kind":"id",`+hashedOwner+`},
				{"name":"items","kind":"numeric","max":9},{"name":"amount","kind":"numeric","max":9}]}`))
			f.ok(err)
			for n, one := range files {
				text := "who,items,amount\n"
				for id := range strings.FieldsSeq(one.ids) {
					text += fmt.Sprintf("%s,%d,1\n", id, n)
				}
				if one.refusal != "" {
					f.refuses(text, one.refusal)
				}
				f.passes(text, one.refusal != "")
			}
			want := map[string]string{"always integers": "{[] [] []}",
				"always floats": "{[who] [] []}", "floats are confirmed once": "{[who] [] []}",
				"integers after floats": "{[who] [] [who]}", "both in one file": "{[] [] [who]}"}[name]
			if got := fmt.Sprint(f.named("t").Spellings()); got != want {
				t.Errorf("the spellings are %s, want %s", got, want)
			}
		})
	}
}

func TestIDsWithDecimalCommas(t *testing.T) {
	const commas, integers = "id;who;amount\n5,0;77,0;1\n", "id;who;amount\n5;77;1\n"
	table := func(folds bool) *till {
		f := &till{forgetful: newForgetful(t)}
		_, err := f.SetSchema("t", nodetest.ParseSchema(t, fmt.Sprintf(`{"name":"t","unit":"row",
			"label":"amount","foldIds":%v,"columns":[{"name":"id","kind":"key","key":true},
			{"name":"who","kind":"id",`+hashedOwner+`},{"name":"items","kind":"numeric","max":9},
			{"name":"amount","kind":"numeric","max":9}],"grow":true}`, folds)))
		f.ok(err)
		return f
	}
	for _, files := range [][2]string{{commas, integers}, {integers, commas}} {
		f := table(true)
		f.passes(files[0], false)
		if done := f.passes(files[1], false); done.Added+done.Replaced != 0 {
			t.Errorf("with foldIds: %s", done)
		}
		if owned := f.owner("77,0"); owned.Count() != 1 {
			t.Errorf("77,0 owns %+v", owned)
		}

		f = table(false)
		f.passes(files[0], false)
		f.refuses(files[1], "column id: this id has")
		f.refuses(files[1], "column who: this id has")
		f.refuses(files[1], "decimal comma")
		f.passes(files[0]+strings.ReplaceAll(files[0], "5", "6")[len("id;who;amount\n"):], false)
	}
}

// idTable returns a table with the column "who", and a function that makes a file from its ids.
func idTable(t *testing.T, folds bool, column string) (*till, func(ids string) string) {
	f := &till{forgetful: newForgetful(t)}
	_, err := f.SetSchema("t", nodetest.ParseSchema(t, fmt.Sprintf(`{"name":"t","unit":"row",
		"label":"amount","foldIds":%v,"grow":true,"columns":[{"name":"who",%s},
		{"name":"items","kind":"numeric","max":9},{"name":"amount","kind":"numeric","max":9}]}`,
		folds, column)))
	f.ok(err)
	return f, func(ids string) string {
		return "who,items,amount\n" + strings.ReplaceAll(ids, " ", ",1,1\n") + ",1,1\n"
	}
}

const twoOwners = `"kind":"id","owner":true,"min":1,"max":2,"categories":["1","2"]`

func TestIDsWhosePointMaySeparateThousands(t *testing.T) {
	for _, column := range []string{`"kind":"id",` + hashedOwner, twoOwners} {
		f, file := idTable(t, true, column)
		f.passes(file("999 1.000 1.001 1 1.0 1000.000 2.000"), false)
		f.passes(file("7.000"), false)
		for id, want := range map[string]int{"1": 2, "1.000": 1, "1000": 1, "2": 0, "2.000": 1, "7": 0} {
			owned := f.owner(id)
			hasTwin := id != "2.000"
			if owned.Count() != want || (owned.Ambiguous != nil) != hasTwin {
				t.Errorf("%s: %s has %d rows, and twins in %v", column, id, owned.Count(), owned.Ambiguous)
			}
		}
	}
	f, file := idTable(t, true, `"kind":"key","key":true`)
	f.passes(file("1 1.000"), false) // a repeated key would be refused
}

// Version 6 stored the key or listed id 1.000 as 1, so its rows could be stored twice.
func TestAnOlderTableAsksOnceAboutPaddedKeys(t *testing.T) {
	for _, column := range []string{`"kind":"key","key":true`, twoOwners} {
		f, file := idTable(t, false, column)
		f.passes(file("1 2.0"), false)
		f.refuses(file("1.000 2.000"), "this id has a decimal point")
		f.refuses(file("999.000 1000.000"), "an id such as 1.000 may mean 1 or 1000")
		f.passes(file("1.000 2.000"), true)
		f.passes(file("7.000"), false)
	}
}

func TestErasuresFindPaddedIDsInAnOlderTable(t *testing.T) {
	f, file := idTable(t, false, `"kind":"id",`+hashedOwner)
	f.passes(file("1.000 2.00 1234.000 5.000000"), false)
	for _, id := range []string{"1.000", "2", "1234", "5"} {
		if owned := f.owner(id); owned.Count() != 1 || owned.Ambiguous != nil {
			t.Errorf("%s has %d rows, and twins in %v", id, owned.Count(), owned.Ambiguous)
		}
	}
	if owned := f.owner("1"); owned.Count() != 0 || owned.Ambiguous == nil {
		t.Errorf("1 has %d rows, and twins in %v", owned.Count(), owned.Ambiguous)
	}
	f.erase("1.000")
	if left := f.owner("1").Ambiguous; left != nil {
		t.Errorf("1.000 remains in %v", left)
	}
}

func TestErasuresReportIDsWithThousandsSeparators(t *testing.T) {
	f, file := idTable(t, true, `"kind":"id",`+hashedOwner)
	f.passes(file("1.006 1.234.567 2007 3008"), false)
	f.erase("1006")
	for _, id := range []string{"1006", "1,006", "1234567", "2.007"} {
		if owned := f.owner(id); owned.Count() != 0 || owned.Ambiguous == nil {
			t.Errorf("%s has %d rows, and twins in %v", id, owned.Count(), owned.Ambiguous)
		}
	}
	for _, id := range []string{"1.006", "3008"} {
		if owned := f.owner(id); owned.Count() != 1 || owned.Ambiguous != nil {
			t.Errorf("%s has %d rows, and twins in %v", id, owned.Count(), owned.Ambiguous)
		}
	}
}

func TestTheHintForPaddedKeysWarnsOfDuplicates(t *testing.T) {
	f, file := idTable(t, false, `"kind":"key","key":true`)
	f.passes(file("1 2"), false)
	for _, ids := range []string{"1.000 2.000", "2.000 1000.000"} {
		_, err := f.take(file(ids), false)
		hinted, ok := errors.AsType[*usererr.Hinted](err)
		if !ok || !strings.Contains(hinted.Hint, "without decimals") ||
			!strings.Contains(hinted.Hint, "again") {
			t.Errorf("%s: %#v", ids, err)
		}
	}
}

func TestAnUnlistedWordForGuestsStopsAFile(t *testing.T) {
	const owner = `"kind":"id",` + hashedOwner
	refusal := func(id string) string { return `day.csv:3: column who: the id "` + id + `" may stand` }
	f, file := idTable(t, true, owner+`,"guests":["guest"]`)
	f.passes(file("a guest Guest 0 0"), true) // confirms nothing
	f.refuses(file("b anonymous Anonymous"), refusal("anonymous"))
	f.passes(file("b anonymous Anonymous"), true)
	f.restart()
	f.passes(file("c anonymous anonymous"), false)
	f.refuses(file("anonymous Cash"), refusal("Cash"))
	f.refuses(file("Gast unknown Gast"), `the id "Gast" or "unknown" may stand`)

	f, file = idTable(t, true, owner)
	f.passes(file("a 0 0"), false)
	f.refuses(file("b 散客"), refusal("散客"))
	f.refuses(file("b ｇｕｅｓｔ"), refusal("ｇｕｅｓｔ"))
	s := *f.named("t").Schema()
	s.Columns = slices.Clone(s.Columns)
	s.Columns[0].Guests = []string{"散客"}
	_, err := f.SetSchema("t", &s)
	f.ok(err)
	f.passes(file("b 散客 散客"), false)

	f, file = idTable(t, true, owner+`,"key":true`)
	f.refuses(file("a guest"), "leave out its rows")
	f.passes(file("a guest"), true)
}

func TestATableKeepsItsGuests(t *testing.T) {
	const owner = `"kind":"id",` + hashedOwner
	f, file := idTable(t, true, owner)
	f.passes(file("a"), false)
	for _, guests := range [][]string{{"guest"}, {"0"}, nil} {
		s := *f.named("t").Schema()
		s.Columns = slices.Clone(s.Columns)
		s.Columns[0].Guests = guests
		_, err := f.SetSchema("t", &s)
		f.ok(err)
	}
	f.passes(file("guest Guest 0 0.0 b"), false)
	for id, want := range map[string]int{"guest": 0, "Guest": 0, "0": 0, "a": 1, "b": 1} {
		if got := f.owner(id).Count(); got != want {
			t.Errorf("%s has %d rows", id, got)
		}
	}
}
