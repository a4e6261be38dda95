package classic

import (
	"fmt"
	"strings"
	"testing"

	"choir.example/model/internal/onnxfile"
)

func TestCategoriesMatchBySpellingAndElseByValue(t *testing.T) {
	for _, c := range []struct{ keys, schema, want string }{
		{"3|17|205", "0017|0003|205.0|9", "[1 0 2 -1]"},
		{"17.0|0.5|-2|0", "17|.50|-02|2|000", "[0 1 2 -1 3]"},
		{"17|017", "017|17|0017", "[1 0 -1]"},
		{"17", "17|017", "[0 0]"},
		{"9007199254740993", "9007199254740992|09007199254740993", "[-1 0]"},
		{"inf|16", "Infinity|0x1p4", "[-1 -1]"},
		{"mail |Ko\u0308ln", "K\u00f6ln|mail|Mail", "[1 0 -1]"},
		{"mail |mail", "mail", "[1]"},
		{"mail | mail", "mail", "[-1]"},
	} {
		got := Column{Categories: strings.Split(c.schema, "|")}.Match(strings.Split(c.keys, "|"))
		if fmt.Sprint(got) != c.want {
			t.Errorf("%q among %q: %v, want %s", c.schema, c.keys, got, c.want)
		}
	}
}

func TestOneHotSharesAKeyAndNotesTheUnmatched(t *testing.T) {
	r := &graphReader{columns: []Column{{Name: "store", Categories: []string{"17", "017", "e-mail"}}}}
	hot, err := r.oneHot(&onnxfile.Node{Attributes: map[string]onnxfile.Attribute{"cats_strings": {
		Kind: onnxfile.KindStrings, Strings: []string{"17", "mail", "nan"}}}},
		value{features: []feature{{text: true}}})
	if err != nil {
		t.Fatal(err)
	}
	f := hot.features[0]
	if got := fmt.Sprint(f.eval(0), f.eval(1), f.eval(2), hot.features[2].eval(missing)); got != "1 1 0 1" {
		t.Errorf("17, 017, e-mail and a gap get %s", got)
	}
	const want = `only the model has ["mail"], and only the schema lists ["e-mail"]`
	if !strings.Contains(fmt.Sprint(r.unmatched), want) {
		t.Errorf("%v, want %s", r.unmatched, want)
	}
}
