package schemas

import (
	"strings"
	"testing"
)

const ordersWithAliases = `{"name":"orders","columns":[` +
	`{"name":"total","kind":"numeric","max":100,"aliases":["amount","Summe"]},` +
	`{"name":"at","kind":"time","zone":"UTC"},{"name":"back","kind":"boolean"}],` +
	`"label":"back","unit":"order","ignore":["note"],"grow":true}`

func TestGrowAliasesAndZoneDoNotChangeWhatASchemaFits(t *testing.T) {
	s, err := ParseSchema([]byte(ordersWithAliases))
	if err != nil || string(s.Encode()) != ordersWithAliases {
		t.Fatalf("got %v, %v", s, err)
	}
	plain, err := ParseSchema([]byte(strings.NewReplacer(`,"aliases":["amount","Summe"]`, "",
		`,"zone":"UTC"`, "", `,"grow":true`, "").Replace(ordersWithAliases)))
	if err != nil {
		t.Fatal(err)
	}
	if !s.Covers(plain) || !plain.Covers(s) || !SameInputs(s, plain) {
		t.Error("the schemas differ")
	}
	if got := NewTerms(s, plain).Convert(Row{7, 1e9, 1}); got[0] != 7 || got[1] != 1e9 {
		t.Errorf("the row became %v", got)
	}
	plain.Columns[1].Zone = "UTC"
	if got := s.WithoutKeys(); got.Digest() != plain.Digest() {
		t.Errorf("a job gets %s", got.Encode())
	}
	if s.field("Summe") != 0 {
		t.Error("an alias names no column")
	}
}

func TestAnAliasMeansOneThing(t *testing.T) {
	for _, c := range [][3]string{
		{`"Summe"`, `"back"`, `"back" is already the name of a column`},
		{`"Summe"`, `"total"`, `"total" is already the name of a column`},
		{`"Summe"`, `"note"`, `"note" is also listed under ignore`},
		{`"Summe"`, `" x"`, `is empty or has leading or trailing spaces`},
		{`"zone":"UTC"`, `"aliases":["amount"]`, `"amount" is already an alias of total`},
		{`"max":100`, `"max":100,"zone":"UTC"`, `kind numeric cannot set zone`},
	} {
		_, err := ParseSchema([]byte(strings.Replace(ordersWithAliases, c[0], c[1], 1)))
		if err == nil || !strings.Contains(err.Error(), c[2]) {
			t.Errorf("%s: got %v, want %s", c[1], err, c[2])
		}
	}
}
