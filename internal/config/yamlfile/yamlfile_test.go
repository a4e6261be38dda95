package yamlfile

import (
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"choir.example/internal/testutil/tier"
)

func TestDecode(t *testing.T) {
	type inner struct {
		Name string `yaml:"name"`
	}
	type file struct {
		Text  string        `yaml:"text"`
		Wait  time.Duration `yaml:"wait"`
		Count uint32        `yaml:"count"`
		Rate  float64       `yaml:"rate"`
		On    bool          `yaml:"on"`
		List  []inner       `yaml:"list"`
	}
	for _, c := range []struct{ name, text, err string }{
		{"all", "text: \"12\"\nwait: 1m30s\ncount: 7\nrate: 1e-3\n'on': true\nlist: [{name: a}, {name: b}]\n", ""},
		{"a number for a text", "text: 12\n", `f.yaml:1: text: expected a string, not "12"`},
		{"a text in quotes", "text: 'true'\n", ""},
		{"nothing", "# only a comment\n", ""},
		{"empty", "", ""},
		{"a list", "- a\n", "f.yaml:1: expected key-value pairs, not a list"},
		{"no YAML", "text: [\n", "f.yaml:"},
		{"a tab", "text: a\n\tcount: 1\n", "f.yaml:2: found"},
		{"twice", "count: 1\ncount: 2\n", "f.yaml:2: count: duplicate key, first defined on line 1"},
		{"an anchor", "text: &a b\n", "f.yaml:1: text: anchors and aliases are not supported"},
		{"two documents", "text: a\n---\ntext: b\n", "f.yaml:2: a second document starts here"},
		{"deep", "list:\n  - name: a\n  - nmae: b\n", `f.yaml:3: unknown key "nmae" in list[1]`},
		{"deep type", "list:\n  - name: [a]\n", "f.yaml:2: list[0].name: expected a string, not a list"},
		{"too large", "count: 4294967296\n", "f.yaml:1: count: expected an integer from 0 to 4294967295"},
	} {
		var got file
		err := Decode("f.yaml", []byte(c.text), &got)
		if c.err == "" && err != nil || c.err != "" &&
			(err == nil || !strings.HasPrefix(err.Error(), c.err)) {
			t.Errorf("%s: %v, want %q", c.name, err, c.err)
		}
		if c.name == "all" &&
			!reflect.DeepEqual(got, file{"12", 90 * time.Second, 7, 1e-3, true, []inner{{"a"}, {"b"}}}) {
			t.Errorf("%s: %+v", c.name, got)
		}
	}
}

// A one-gigabyte file is rejected without being read into memory.
func TestLargeConfigurationIsRefused(t *testing.T) {
	path := filepath.Join(t.TempDir(), "large.yaml")
	if err := os.WriteFile(path, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Truncate(path, 1<<30); err != nil {
		tier.Unsupported(t, "no sparse files here: %v", err)
	}
	if err := Read(path, &struct{}{}); err == nil ||
		!strings.Contains(err.Error(), "the limit for a configuration file") {
		t.Errorf("a gigabyte: %v", err)
	}
}
