package repocheck

import (
	"fmt"
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"choir.example/internal/testutil/tier"
)

// jsonKeysFile has a line for each struct, with its name and its keys.
const jsonKeysFile = "testdata/jsonkeys.txt"

// unpinned lists the trees that are not part of the product, and the C wrapper, which needs cgo.
var unpinned = []string{"bench", "examples", "internal/testutil", "cmd/libchoir"}

// A renamed field or tag passes every round-trip test, but loses what earlier releases stored.
// Messages and command output must keep their keys too, so the test pins every JSON struct.
func TestJSONKeysArePinned(t *testing.T) {
	tier.Long.Require(t)
	text, err := os.ReadFile(jsonKeysFile)
	if err != nil {
		t.Fatal(err)
	}
	pinned, now := parseKeys(string(text)), productKeys(t)
	if gone := pinned.without(now); len(gone) > 0 {
		t.Fatalf("these JSON keys are gone:\n%sKeep each key with a json tag. Edit %s only if a "+
			"struct has moved or was renamed, or if no release wrote the key.", gone, jsonKeysFile)
	}
	if tier.Rewrite() {
		if err := os.WriteFile(jsonKeysFile, []byte(now.String()), 0o644); err != nil {
			t.Fatal(err)
		}
	} else if added := now.without(pinned); len(added) > 0 {
		t.Errorf("these JSON keys are new:\n%sPin them: CHOIR_TIER=ci CHOIR_TEST_REWRITE=1 "+
			"go test ./internal/repocheck -run JSONKeys", added)
	}
}

// structKeys maps the names of structs to their sorted JSON keys.
type structKeys map[string][]string

func parseKeys(text string) structKeys {
	all := structKeys{}
	for line := range strings.Lines(text) {
		if words := strings.Fields(line); len(words) > 0 {
			all[words[0]] = append(all[words[0]], words[1:]...)
		}
	}
	return all
}

func (k structKeys) String() string {
	var b strings.Builder
	for _, name := range slices.Sorted(maps.Keys(k)) {
		fmt.Fprintln(&b, name, strings.Join(k[name], " "))
	}
	return b.String()
}

func (k structKeys) without(other structKeys) structKeys {
	rest := structKeys{}
	for name, keys := range k {
		for _, key := range keys {
			if !slices.Contains(other[name], key) {
				rest[name] = append(rest[name], key)
			}
		}
	}
	return rest
}

func productKeys(t *testing.T) structKeys {
	var paths []string
	for _, p := range listPackages(t) {
		if len(p.GoFiles) > 0 && !underAny(strings.TrimPrefix(p.ImportPath, module), unpinned) {
			paths = append(paths, p.ImportPath)
		}
	}
	return checkPackages(t, paths...).flow.keys()
}

// checker type-checks packages from source, and adds them to its flow.
type checker struct {
	files   *token.FileSet
	checked map[string]*types.Package
	others  types.Importer
	flow    *jsonFlow
}

// checkPackages loads packages and their dependencies. It reads other modules from the build cache.
func checkPackages(t *testing.T, paths ...string) *checker {
	const format = "{{.ImportPath}}\t{{.Export}}\t{{join .GoFiles \" \"}}"
	list := exec.Command("go", append([]string{"list", "-deps", "-export", "-f", format}, paths...)...)
	list.Stderr = t.Output()
	out, err := list.Output()
	if err != nil {
		t.Fatalf("go list: %v", err)
	}
	exports := map[string]string{}
	c := &checker{files: token.NewFileSet(), checked: map[string]*types.Package{}, flow: newJSONFlow()}
	c.others = importer.ForCompiler(c.files, "gc", func(path string) (io.ReadCloser, error) {
		return os.Open(exports[path])
	})
	for line := range strings.Lines(string(out)) { // dependencies come first
		fields := strings.Split(line, "\t")
		exports[fields[0]] = fields[1]
		if dir, ours := strings.CutPrefix(fields[0], module); ours {
			c.check(t, fields[0], filepath.Join(root, dir), strings.Fields(fields[2])...)
		}
	}
	return c
}

func (c *checker) Import(path string) (*types.Package, error) {
	if p := c.checked[path]; p != nil {
		return p, nil
	}
	return c.others.Import(path)
}

func (c *checker) check(t *testing.T, path, dir string, names ...string) {
	t.Helper()
	var files []*ast.File
	for _, name := range names {
		file, err := parser.ParseFile(c.files, filepath.Join(dir, name), nil,
			parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		files = append(files, file)
	}
	p, err := (&types.Config{Importer: c}).Check(path, c.files, files, c.flow.info)
	if err != nil {
		t.Fatal(err)
	}
	c.checked[path] = p
	for _, file := range files {
		c.flow.add(strings.TrimPrefix(path, module), file)
	}
}

func TestJSONKeysAreFound(t *testing.T) {
	tier.Long.Require(t)
	c := checkPackages(t, "encoding/json")
	c.check(t, "p", "testdata", "jsonflow.go.txt")
	want := parseKeys(`
		p.tagged - Inner Untagged a
		p.embedded Inner
		p.direct Any Nested
		p.direct.Nested A
		p.inField A
		p.wrapped A
		p.viaMethod A
		p.returned A
		p.inMap A
		p.inList A
		p.generic A
		p.inFile A
		p.use.local A
		p.use B
		p.use#2 C`)
	if got := c.flow.keys(); got.String() != want.String() {
		t.Errorf("missing:\n%sunexpected:\n%s", want.without(got), got.without(want))
	}
}
