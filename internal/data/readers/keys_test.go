package readers_test

import (
	"encoding/json"
	"math"
	"slices"
	"strings"
	"testing"

	"choir.example/internal/data/readers"
	"choir.example/internal/data/schemas"
)

// ordersWith returns a completed schema of orders, with the given columns prepended.
func ordersWith(more ...schemas.Column) *schemas.Schema {
	s := &schemas.Schema{Name: "orders", Unit: "order", Label: "paid", Columns: append(more,
		schemas.Column{Name: "total", Kind: schemas.Numeric, Max: 100},
		schemas.Column{Name: "paid", Kind: schemas.Boolean, Required: true})}
	s.Complete()
	return s
}

func keysIn(t *testing.T, s *schemas.Schema, file string) (keys [][16]byte) {
	t.Helper()
	if err := s.Validate(); err != nil {
		t.Fatal(err)
	}
	_, err := readers.Format("").Read(strings.NewReader(file), "f", s, readers.CSV{},
		func(_ int, row schemas.Row) error {
			key, ok := schemas.NewKeys(s).Of(row)
			keys = append(keys, key)
			if !ok {
				t.Errorf("row %v has no key", row)
			}
			return s.Check(row)
		})
	if err != nil {
		t.Fatal(err)
	}
	return keys
}

func TestKeyIsTheSameHoweverItIsWritten(t *testing.T) {
	s := ordersWith(schemas.Column{Name: "id", Key: true})
	csv := keysIn(t, s, "id,total,paid\n77,1,1\n 77.0,2,0\n077,1,1\n9007199254740993,1,1\n"+
		"9007199254740992,1,1\n")
	lines := keysIn(t, s, `{"id":77,"paid":1}`+"\n"+`{"id":9007199254740993,"paid":1}`)
	if csv[0] != csv[1] || csv[0] != lines[0] || csv[3] != lines[1] {
		t.Errorf("one key became two: %x, %x", csv, lines)
	}
	if csv[0] == csv[2] || csv[3] == csv[4] {
		t.Errorf("two keys became one: %x", csv)
	}
	// The first 6 bytes of sha256("choir/key/v1|77"). Stores depend on them.
	if got := [6]byte(csv[0][:]); got != [6]byte{0x71, 0xce, 0x04, 0xeb, 0x70, 0xc5} {
		t.Errorf("the key of 77 begins with %x", got)
	}
	for name, values := range map[string]*schemas.Values{"numbers": {Numbers: []float64{77}},
		"texts": {Texts: []string{"77"}}, "JSON": {Mixed: []any{json.Number("77")}}} {
		rows, err := s.ReadInputs(1,
			func(yield func(string, *schemas.Values) bool) { yield("id", values) }, nil,
			&schemas.RowBuffer{})
		if err != nil {
			t.Fatal(err)
		}
		if key, _ := schemas.NewKeys(s).Of(rows[0]); key != csv[0] {
			t.Errorf("%s: another key than in a file", name)
		}
	}
	if s.Features() != 1 {
		t.Errorf("%d features, want 1", s.Features())
	}
}

func TestKeyOfSeveralColumnsDependsOnNoOrder(t *testing.T) {
	id := schemas.Column{Name: "id", Key: true}
	shop := func(words ...string) schemas.Column {
		return schemas.Column{Name: "shop", Kind: schemas.Category, Categories: words, Key: true}
	}
	const file = "id,shop,total,paid\n1,a,1,1\n1,b,1,1\n2,a,1,1\n"
	keys := keysIn(t, ordersWith(id, shop("a", "b")), file)
	if keys[0] == keys[1] || keys[0] == keys[2] {
		t.Errorf("a column does not count: %x", keys)
	}
	if other := keysIn(t, ordersWith(shop("c", "b", "a"), id), file); !slices.Equal(keys, other) {
		t.Errorf("keys %x, in another order %x", keys, other)
	}
}

func TestRowWithoutKeyIsBad(t *testing.T) {
	s := ordersWith(schemas.Column{Name: "id", Key: true},
		schemas.Column{Name: "line", Kind: schemas.Numeric, Max: 9, Key: true})
	for file, want := range map[string]string{
		"id,line,total,paid\n,1,1,1\n":            "f:2: column id: the key is missing",
		"id,line,total,paid\nNULL,1,1,1\n":        "f:2: column id: the key is missing",
		"id,line,total,paid\n7,,1,1\n":            "f:2: column line: the key is missing",
		`{"line":1,"paid":1}`:                     "f:1: column id: the key is missing",
		"id,line,total,paid\n1.23457E+18,1,1,1\n": "has lost digits",
	} {
		_, err := readers.Format("").Check(strings.NewReader(file), "f", s, readers.CSV{})
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %s", file, err, want)
		}
	}
}

func TestSkippedRowNeedsNoKey(t *testing.T) {
	s := ordersWith(schemas.Column{Name: "id", Key: true})
	s.Grow = true
	const file = "id,total,paid\n7,1,1\n,2,\n8,1,0\n"
	skipped, err := readers.Format("").Check(strings.NewReader(file), "f", s, readers.CSV{})
	if err != nil || skipped.NoOutcome != 1 {
		t.Errorf("%+v, %v", skipped, err)
	}
	_, err = readers.Format("").Check(strings.NewReader(file+",2,1\n"), "f", s, readers.CSV{})
	if err == nil || !strings.Contains(err.Error(), "f:5: column id: the key is missing") {
		t.Errorf("a labelled row without a key: %v", err)
	}
}

func TestLossyKeysAreRefused(t *testing.T) {
	for want, c := range map[string]schemas.Column{
		"list them in categories": {Kind: schemas.ID, Hashed: true, Max: 5000},
		"remove open": {Kind: schemas.Category, Categories: []string{"a"},
			Open: true},
		"a text column may be truncated":     {Kind: schemas.Text, Length: 4, Buckets: 100, Words: 1},
		"a sequence column may be truncated": {Kind: schemas.Sequence, Length: 4, Max: 9},
		"lose digits":                        {Kind: schemas.Numeric, Max: 1e18},
	} {
		c.Name, c.Key = "id", true
		if err := ordersWith(c).Validate(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %s", c.Kind, err, want)
		}
	}
	s := ordersWith()
	s.Columns[1].Key = true
	if s.Validate() == nil {
		t.Error("a boolean label is part of the key")
	}
}

func TestKeyAndOwnerAreGrowth(t *testing.T) {
	old := ordersWith()
	old.Ignore = []string{"id", "note"}
	s := ordersWith(schemas.Column{Name: "id", Key: true},
		schemas.Column{Name: "customer", Owner: true, Required: true})
	s.Ignore = []string{"note"}
	if !s.Covers(old) || old.Covers(s) {
		t.Fatal("only the schema with key and owner covers the other")
	}
	held, job := s.After(old), s.WithoutKeys()
	if err := held.Validate(); err != nil || !held.Covers(job) || !s.Covers(held) || job.Keyed() {
		t.Fatalf("%v; %s does not cover %s", err, held.Encode(), job.Encode())
	}
	if again := s.After(held); again.Digest() != held.Digest() {
		t.Errorf("%s became %s", held.Encode(), again.Encode())
	}
	wide := schemas.NewTerms(old, held).Convert(schemas.Row{5, 1})
	if err := held.Check(wide); err != nil || wide[0] != 5 || wide[1] != 1 || !math.IsNaN(wide[3]) {
		t.Fatalf("an old row became %v: %v", wide, err)
	}
	narrow := make(schemas.Row, old.Values())
	if terms := schemas.NewTerms(held, old); !terms.Into(narrow, wide) || !terms.Keep() ||
		!slices.Equal(narrow, schemas.Row{5, 1}) {
		t.Errorf("the row came back as %v", narrow)
	}
	if terms := schemas.NewTerms(held, job); terms.Keep() ||
		terms.Into(make(schemas.Row, job.Values()), wide) {
		t.Error("a job that requires the owner gets a row without one")
	}
}

// A key column may stay in the ignore list, so that adding the key does not change the job, even
// for nodes that do not support keys.
func TestKeyMayStayInIgnore(t *testing.T) {
	old, s := ordersWith(), ordersWith(schemas.Column{Name: "id", Key: true})
	old.Ignore, s.Ignore, s.Columns[1].Key = []string{"id", "note"}, []string{"id", "note"}, true
	keysIn(t, s, "id,note,total,paid\n1,x,1,1\n")
	if job := s.WithoutKeys(); job.Digest() != old.Digest() {
		t.Errorf("the job has %s, want %s", job.Encode(), old.Encode())
	}
}
