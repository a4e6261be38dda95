package tableoffers

import (
	"encoding/json"
	"errors"
	"strings"
	"testing"

	"choir.example/internal/data/schemas"
	"choir.example/internal/job/tablespec"
	"choir.example/node/internal/storetest"
	"choir.example/node/store"
	choirv1 "choir.example/proto/choir/v1"
)

// orders returns a table's schema, after replacing pairs of strings in its JSON.
func orders(t *testing.T, edits ...string) *schemas.Schema {
	t.Helper()
	s := &schemas.Schema{}
	err := json.Unmarshal([]byte(strings.NewReplacer(edits...).Replace(`{"name":"orders",
		"unit":"order","label":"y","grow":true,"ignore":["id"],"columns":[
		{"name":"price","kind":"numeric","max":9},
		{"name":"brand","kind":"category","categories":["a","b"]},
		{"name":"note","kind":"text","length":8,"buckets":64,"words":1},
		{"name":"day","kind":"time"},{"name":"y","kind":"boolean","required":true}]}`)), s)
	if err != nil {
		t.Fatal(err)
	}
	s.Complete()
	return s
}

func offerOf(table *schemas.Schema) *choirv1.TableOffer {
	return &choirv1.TableOffer{Job: "j", Schema: table.WithoutKeys().Encode(),
		TableSettings: tablespec.Of(table).Encode()}
}

func TestChanges(t *testing.T) {
	strict, wider := []string{`"grow":true,`, ""}, []string{`"b"`, `"b","c"`, ":9", ":99"}
	column := func(text string) []string {
		return []string{`"ignore":["id"],`, "", `{"name":"brand"`, text + `,{"name":"brand"`}
	}
	status := func(yes, no string) []string {
		return []string{`"required":true`, `"required":true,"oneOf":[` + yes + `],"noneOf":[` + no + `]`}
	}
	key, flag := column(`{"name":"id","key":true}`), column(`{"name":"z","kind":"boolean"}`)
	for name, c := range map[string]struct {
		own, offered, second []string
		refused              bool
		want, conflict       string
	}{
		"a growing table needs no values": {offered: wider},
		"only the owner marks a list":     {offered: []string{`"b"]`, `"b"],"shareable":true`}},
		"the owner's key stays":           {own: key, offered: column(`{"name":"no","key":true}`)},

		"a further status": {own: status(`"a","b"`, `"c"`), offered: status(`"a"`, `"c"`)},
		"a status with the other meaning": {own: status(`"a","b"`, `"c"`), offered: status(`"a"`, `"b"`),
			conflict: `counts "b" as yes`},
		"a pending status that is stored as no": {
			own:      []string{`"required":true`, `"required":true,"oneOf":["a"]`},
			offered:  []string{`"required":true`, `"required":true,"oneOf":["a"],"pending":["b"]`},
			conflict: `counts "b" as no`},
		"an ignored alias": {offered: column(`{"name":"z","kind":"boolean","aliases":["id"]}`),
			want: "new column z"},

		"strict table":  {own: strict, offered: append(strict, wider...), want: "adds c"},
		"strict column": {own: strict, offered: append(strict, flag...), want: "new column z"},
		"policy":        {offered: wider, refused: true, want: "max from 9 to 99"},
		"key":           {offered: key, want: "new column id (key)"},
		"owner":         {offered: column(`{"name":"id","owner":true}`), want: "(id, owner)"},
		"group":         {offered: column(`{"name":"id","group":true}`), want: "group)"},
		"texts": {offered: []string{`"length":8,"buckets":64,"words":1`, `"encoder":"e"`},
			want: "keep from"},
		"delay":     {offered: []string{`"grow"`, `"labelDelay":"7d","grow"`}, want: "7d"},
		"two jobs":  {offered: key, second: flag, want: "new column z"},
		"new table": {offered: []string{`"orders"`, `"other"`}, want: "y (boolean, label)"},
		"another kind": {offered: []string{`"numeric","max":9`, `"boolean"`},
			conflict: "column price is numeric"},
	} {
		t.Run(name, func(t *testing.T) {
			tables := storetest.Tables(t, t.TempDir())
			table, err := tables.SetSchema("", orders(t, c.own...))
			if err != nil {
				t.Fatal(err)
			}
			rows := "id,price,brand,note,day,y\n1,2,a,hi,2024-01-01,true\n"
			if table.Schema().Grow {
				rows += "2,3,secret,ho,2024-01-02,false\n"
			}
			storetest.Import(t, table, store.Train, rows)
			offers := []*choirv1.TableOffer{{Schema: []byte("{")}, offerOf(orders(t, c.offered...))}
			if c.second != nil {
				offers = append(offers, offerOf(orders(t, c.second...)))
			}
			allows := func(*store.Store, *schemas.Schema) error {
				if c.refused {
					return errors.New("refused")
				}
				return nil
			}
			before := table.Schema().Digest()
			changes := Changes(offers, tables, allows)
			if table.Schema().Digest() != before || len(tables.List()) != 1 {
				t.Fatal("an offer changed the tables")
			}
			if c.conflict != "" {
				if len(changes) != 1 || !strings.Contains(changes[0].Conflict, c.conflict) {
					t.Errorf("got %+v, want conflict %q", changes, c.conflict)
				}
				return
			}
			got := ""
			for _, change := range changes {
				if change.Conflict != "" {
					t.Fatal(change.Conflict)
				}
				got += strings.Join(change.Changes, "\n")
				if _, err := tables.SetSchema(change.Table, change.Schema); err != nil {
					t.Fatal(err)
				}
			}
			if !strings.Contains(got, c.want) || c.want == "" && got != "" {
				t.Errorf("got %q, want %q", got, c.want)
			}
			if left := Changes(offers, tables, allows); len(left) > 0 {
				t.Errorf("still waiting: %+v", left)
			}
			if strings.Contains(string(table.DeclaredSchema().Encode()), "secret") {
				t.Error("accepting declared a value from the rows")
			}
		})
	}
}

func TestAnEmptyTableTakesTheLabelThatAllJobsAgreeOn(t *testing.T) {
	label := func(lists string) *schemas.Schema {
		return orders(t, `"required":true`, `"required":true,`+lists)
	}
	own := label(`"oneOf":["a","b"],"noneOf":["c"]`)
	tables := storetest.Tables(t, t.TempDir())
	if _, err := tables.SetSchema("", own); err != nil {
		t.Fatal(err)
	}
	allows := func(*store.Store, *schemas.Schema) error { return nil }
	offer := offerOf(label(`"oneOf":["a"],"noneOf":["b"],"pending":["c"]`))
	changes := Changes([]*choirv1.TableOffer{offerOf(own), offer}, tables, allows)
	if len(changes) != 1 || changes[0].Conflict == "" {
		t.Errorf("two jobs that disagree: %+v", changes)
	}
	changes = Changes([]*choirv1.TableOffer{offer}, tables, allows)
	if len(changes) != 1 || changes[0].Conflict != "" {
		t.Fatalf("one job: %+v", changes)
	}
	if _, err := tables.SetSchema("", changes[0].Schema); err != nil {
		t.Fatal(err)
	}
	if left := Changes([]*choirv1.TableOffer{offer}, tables, allows); len(left) > 0 {
		t.Errorf("still waiting: %+v", left)
	}
}
