package csource

import (
	"bytes"
	"regexp"
	"slices"
	"strings"
	"testing"

	"choir.example/internal/data/schemas"
	"choir.example/internal/testutil/tier"
	"choir.example/model"
)

func TestTextIsReproducible(t *testing.T) {
	tier.Long.Require(t)
	for name, m := range models(t) {
		files := must(Generate(m, ""))
		again := must(Generate(must(model.Decode(must(m.Encode()))), ""))
		if !bytes.Equal(files.Source, again.Source) || !bytes.HasPrefix(files.Source, files.Header) {
			t.Errorf("%s: the text of its file differs, or does not begin with the header", name)
		}
		codeOf(t, files.Source)
	}
}

// The tests that compile C code run these models, so together the models must use every routine.
func TestModelsUseEachRoutine(t *testing.T) {
	var all []byte
	for _, m := range models(t) {
		all = append(all, must(Generate(m, "m")).Source...)
	}
	for _, name := range routineName.FindAllStringSubmatch(routines, -1) {
		if !bytes.Contains(all, withPrefix(name[1], "m")) {
			t.Errorf("no model calls %s", name[1])
		}
	}
}

func TestRefusalsNameTheFix(t *testing.T) {
	good := newModel(schemaOf(boolean, plainColumns), "", perceptron)
	with := func(s *schemas.Schema) *model.Model {
		m := *good
		m.Schema = s
		return &m
	}
	image := schemaOf(boolean, plainColumns)
	image.Image = []int{2, 2}
	bag := model.Architecture{Loss: "logistic", Layers: []model.LayerSpec{
		{Kind: "embedding-bag", Rows: []int{31}, Dim: 2}, {Kind: "dense", Units: 1}}}
	for want, m := range map[string]*model.Model{
		"no schema":     with(nil),
		"reads images":  with(image),
		"a recommender": with(schemaOf(schemas.Column{Name: "y", Kind: schemas.ID}, plainColumns)),
		"is a text":     with(schemaOf(boolean, []schemas.Column{{Name: "t", Kind: schemas.Text}})),
		"is a sequence": with(schemaOf(boolean, []schemas.Column{{Name: "t", Kind: schemas.Sequence}})),
		"embedding-bag": newModel(schemaOf(boolean, idColumns[:1]), "", bag),
		"personal":      {External: &model.External{Personal: []string{"head"}}},
	} {
		if _, err := Generate(m, ""); err == nil || !strings.Contains(err.Error(), want) ||
			!strings.Contains(err.Error(), "export to ONNX") {
			t.Errorf("%s: %v", want, err)
		}
	}
	for _, prefix := range []string{"1a", "_a", "a__b", "a_", "A", "a b", "a\n", "a$"} {
		if _, err := Generate(good, prefix); err == nil {
			t.Errorf("prefix %q is accepted", prefix)
		}
	}
	narrow := schemaOf(boolean, []schemas.Column{{Name: "x", Kind: schemas.Numeric, Max: 1e-320}})
	if _, err := Generate(newModel(narrow, "", perceptron), ""); err == nil {
		t.Error("an infinite scale is accepted")
	}
}

func TestForestThatCallsItselfInt8IsChecked(t *testing.T) {
	m := imported(t, "forest-two")
	m.Quantised, m.Variant, m.Params = tensorsOf(m), model.VariantInt8, nil
	if _, err := Generate(m, ""); err != nil {
		t.Fatal(err)
	}
	m.Quantised[0].Floats[0] = 1e6 // the index of a tree's root node
	if _, err := Generate(m, ""); err == nil {
		t.Error("a root beyond the nodes is accepted")
	}
}

func TestMembersAreDistinct(t *testing.T) {
	var got []string
	s := hostileSchema([]string{"A b", "a-b", "a_b", "a_b_2", "価格", "int"})
	for _, f := range fieldsOf(s)[1:] {
		got = append(got, f.member)
	}
	want := strings.Fields("col_a_b_3 col_a_b_4 col_a_b col_a_b_2 col col_int")
	if !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

var (
	comment   = regexp.MustCompile(`(?s)/\*.*?\*/`)
	dangerous = regexp.MustCompile(`[^\n -~]|\?\?|\\ *\n|//|\$`)
	member    = regexp.MustCompile(`\bcol(_[a-z0-9]+)*\b`)
	byteTable = regexp.MustCompile(`(uint8_t \w+)\[\d+\] = \{[\d\s,]*\}`)
)

// codeOf returns C source without its comments, struct member names and byte table contents. It
// fails the test if the source contains anything that a compiler handles before it strips comments,
// such as a trigraph or a line continuation.
func codeOf(t *testing.T, text []byte) string {
	t.Helper()
	if found := dangerous.Find(text); found != nil {
		t.Fatalf("the text has %q", found)
	}
	text = member.ReplaceAll(comment.ReplaceAll(text, nil), []byte("col"))
	return string(byteTable.ReplaceAll(text, []byte("$1")))
}

// Arbitrary names must produce the same C code as harmless names.
func FuzzNames(f *testing.F) {
	tier.Long.Require(f)
	for i, name := range hostileNames[1:] {
		f.Add(hostileNames[i], name)
	}
	harmless := must(Generate(hostileModel([]string{"a", "b"}), "")).Source
	f.Fuzz(func(t *testing.T, a, b string) {
		s := hostileSchema([]string{a, b})
		if s.Validate() != nil {
			return
		}
		prefix, fields := identifier("choir", a), fieldsOf(s)
		if fields[1].member == fields[2].member || fields[0].member == fields[1].member {
			t.Fatalf("two members are named %s", fields[1].member)
		}
		text := must(Generate(hostileModel([]string{a, b}), "")).Source
		got := strings.ReplaceAll(codeOf(t, text), prefix+"_", "choir_a_")
		if got != codeOf(t, harmless) {
			t.Errorf("names changed the code:\n%s", text)
		}
	})
}
