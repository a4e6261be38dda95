package peft

import (
	"bytes"
	"strings"
	"testing"
)

var sum = strings.Repeat("ab", 32)

func mustParse(t *testing.T, text string) *Adapter {
	t.Helper()
	a, err := Parse([]byte(text))
	if err != nil {
		t.Fatal(err)
	}
	return a
}

func TestCanonicalForm(t *testing.T) {
	a := mustParse(t, `{"config": {"r": 8, "lora_dropout": 0.0, "a": {"z": 1, "b": null}}}`)
	want := `{"config":{"a":{"b":null,"z":1},"lora_dropout":0.0,"r":8},"files":{}}`
	if got := string(a.Encode()); got != want {
		t.Errorf("got %s", got)
	}
}

func TestBadDescriptions(t *testing.T) {
	file := func(name, sum string) string {
		return `{"config":{"r":8},"files":{"` + name + `":"` + sum + `"}}`
	}
	for _, c := range [][2]string{
		{``, "expected a JSON object"},
		{`{"config":{"r":8},"more":1}`, `"more"`},
		{`{"config":[1]}`, "config: expected"},
		{`null`, "config: expected"},
		{file("../a", sum), "not a path inside"},
		{file("/a", sum), "not a path inside"},
		{file(`a\nb`, sum), "not a path inside"},
		{file("a", "ab"), "64 lower-case"},
		{file("a", sum[:30]+"xy"+sum[:32]), "64 lower-case"},
		{`{"config":{"r":"` + strings.Repeat("x", maxBytes) + `"}}`, "at most"},
		{`{"config":{"r":"` + strings.Repeat("<", maxBytes/2) + `"}}`, "at most"},
	} {
		if _, err := Parse([]byte(c[0])); err == nil || !strings.Contains(err.Error(), c[1]) {
			t.Errorf("%.80s: %v", c[0], err)
		}
	}
}

func TestLayerName(t *testing.T) {
	text := `{"config":{"lora_alpha":8,"target_modules":["q","v"],"peft_version":"1",` +
		`"base_model_name_or_path":"/a"},"files":{"w":"` + sum + `"}}`
	name := mustParse(t, text).LayerName(nil)
	if name != "adapter_f474a27bacfa60d1" || !IsLayerName(name) {
		t.Errorf("the name has changed to %s, but jobs have stored the old one", name)
	}
	for _, c := range []struct {
		old, new string
		same     bool
	}{
		{`"q","v"`, `"v","q"`, true},
		{`"/a"`, `"/b"`, true},
		{`"1"`, `"2","use_new":false,"new":null`, true},
		{`"1"`, `"1","use_rslora":true`, false},
		{`:8`, `:32`, false},
		{`"v"`, `"k"`, false},
		{`"abab`, `"cdab`, false},
	} {
		other := mustParse(t, strings.Replace(text, c.old, c.new, 1)).LayerName(nil)
		if (other == name) != c.same {
			t.Errorf("%s instead of %s: the name is %s", c.new, c.old, other)
		}
	}
	if mustParse(t, text).LayerName(map[string]string{"base.w": sum}) == name {
		t.Error("the name ignores the base's tensors")
	}
}

func FuzzParse(f *testing.F) {
	f.Add([]byte(`{"config":{"r":8.0,"target_modules":["<",1]},"files":{"a/b":"` + sum + `"}}`))
	f.Fuzz(func(t *testing.T, text []byte) {
		a, err := Parse(text)
		if err != nil {
			return
		}
		b := mustParse(t, string(a.Encode()))
		if !bytes.Equal(a.Encode(), b.Encode()) || a.LayerName(nil) != b.LayerName(nil) {
			t.Errorf("%s became %s", a.Encode(), b.Encode())
		}
	})
}
