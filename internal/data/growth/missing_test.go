package growth_test

import (
	"bytes"
	"errors"
	"strings"
	"testing"

	"choir.example/internal/data/growth"
	"choir.example/internal/data/infer"
	"choir.example/internal/data/readers"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
)

const nullHint = "if such a word is a real value, add it to the column's categories; " +
	"if it marks a missing value, list it in --missing"

func TestWordsForMissingValuesAreReported(t *testing.T) {
	s := growing(grownKind)
	const file = "x,y\nNone,1\nNA,0\nNone,0\nnil,\n"
	const say = `3 values of x count as unknown ("None", "NA": ` + nullHint + ")"
	var plain bytes.Buffer
	if _, _, err := readers.FormatCSV.Plain(strings.NewReader(file), "f", s,
		readers.CSV{Growth: growth.New(s)}, &plain); err != nil {
		t.Fatal(err)
	}
	for _, file := range []string{file, plain.String()} {
		g, rows, _, err := grownFrom(t, s, readers.CSV{}, file)
		next, _, _ := g.Rebase(s)
		if err != nil || rows != "[[NaN 1] [NaN 0] [NaN 0]]" || next.Grown().String() != say {
			t.Errorf("%q: %v: %s; %s", file, err, rows, next.Grown())
		}
	}
	err := readers.ReadCSV(strings.NewReader(file), "f", s,
		func(int, schemas.Row) error { return nil })
	if err != nil {
		t.Errorf("without a Growth: %v", err)
	}
	s.Columns[0].Categories = []string{"None"}
	g, rows, _, err := grownFrom(t, s, readers.CSV{Missing: "NA"}, file)
	if err != nil || rows != "[[0 1] [NaN 0] [0 0]]" || g.Grown() != nil {
		t.Errorf("with both cures: %v: %s; %s", err, rows, g.Grown())
	}
}

func TestAClassIsNotTakenForAnOpenOutcome(t *testing.T) {
	for _, c := range []struct{ class, word, missing, want string }{
		{"mild", "none", "", "refused"},
		{"EU", "NA", "", "refused"},
		{"1", "None", "", "refused"},
		{"mild", "none", "none", "open"},
		{"none", "none", "", "stored"},
		{"mild", "NULL", "", "open"},
		{"1", "NA", "", "open"},
	} {
		s := growing(grownCount, schemas.Column{Name: "y", Kind: schemas.Category,
			Categories: []string{c.class}})
		_, rows, skipped, err := grownFrom(t, s, readers.CSV{Missing: c.missing},
			"n,y\n1,"+c.word+"\n")
		if !map[string]bool{
			"refused": errors.Is(err, validate.ErrMissingWord) &&
				strings.Contains(err.Error(), "a new class"),
			"open":   err == nil && skipped.NoOutcome == 1,
			"stored": rows == "[[1 0]]",
		}[c.want] {
			t.Errorf("%+v: %v, %s, %+v", c, err, rows, skipped)
		}
	}
}

func TestPlaceholdersAreNoWords(t *testing.T) {
	full := schemas.Column{Name: "x", Kind: schemas.Category, Categories: []string{"shoes", "hats"}}
	for n := range 1022 {
		full.Categories = append(full.Categories, schemas.Placeholder(n))
	}
	s := growing(full)
	g, _, _, err := grownFrom(t, s, readers.CSV{}, "x,y\ncaps,1\n")
	if err != nil || !strings.Contains(g.Grown().String(),
		"limit of 1024 values, including 1022 places") {
		t.Errorf("%s, %v", g.Grown(), err)
	}
	refuses := func(word, say string) {
		t.Helper()
		_, _, _, err := grownFrom(t, s, readers.CSV{}, "x,y\n"+word+",1\n")
		if err == nil || !strings.Contains(err.Error(), say) {
			t.Errorf("%q: %v", word, err)
		}
	}
	refuses(schemas.Placeholder(1), "Unicode reserves")
	s.Columns[0].Required = true
	refuses("caps", "the column's 2 values")
	s.Grow = false
	refuses("caps", "the column's 2 categories")

	s = growing(schemas.Column{Name: "x", Kind: schemas.ID,
		Categories: []string{"a", schemas.Placeholder(0), "b"}})
	all, err := infer.ToShare(s, s, func(func(schemas.Row)) error { return nil })
	if err != nil || all.Validate() != nil || strings.Join(all.Columns[0].Categories, " ") != "a b" {
		t.Errorf("all words are %+v, %v", all, err)
	}
}
