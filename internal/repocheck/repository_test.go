// Package repocheck contains only tests. They check rules that apply to the whole repository, such
// as the layers of packages, the code style and the links in the documentation.
package repocheck

import (
	"bytes"
	"encoding/json"
	"errors"
	"go/ast"
	"go/parser"
	"go/token"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"testing"

	"choir.example/internal/testutil/program"
)

const module = "choir.example/"

// root is the repository's top directory. Do not change to it in TestMain: Go's test cache would
// miss the change of directory, and then track the wrong files.
const root = "../.."

var repository = os.DirFS(root)

// Most checks would pass if they saw no files.
func TestChecksSeeTheWholeRepository(t *testing.T) {
	for _, name := range []string{"go.mod", ".ci/run", "tools/release/main.go"} {
		regularFile(t, name)
	}
	isMain := func(p goPackage) bool { return p.ImportPath == module+"cmd/choir" }
	if !slices.ContainsFunc(listPackages(t), isMain) {
		t.Error("the list of packages lacks cmd/choir")
	}
}

type goPackage struct {
	ImportPath string
	Name       string
	GoFiles    []string // empty in a directory that contains only tests
	Imports    []string
	Deps       []string // direct and indirect dependencies
}

// public reports whether another module can import the package.
func (p goPackage) public() bool {
	return p.Name != "main" && len(p.GoFiles) > 0 &&
		!strings.Contains(p.ImportPath+"/", "/internal/")
}

// listed returns the output of go list for all packages.
var listed = sync.OnceValues(func() ([]byte, error) {
	cmd := exec.Command("go", "list", "-json=ImportPath,Name,GoFiles,Imports,Deps", "./...")
	cmd.Dir, cmd.Stderr = root, os.Stderr
	return cmd.Output()
})

var tracked sync.Once

func listPackages(t *testing.T) []goPackage {
	t.Helper()
	tracked.Do(func() { program.TrackSources(t, root+"/...") })
	out, err := listed()
	if err != nil {
		t.Fatalf("go list: %v", err)
	}
	var all []goPackage
	for d := json.NewDecoder(bytes.NewReader(out)); ; {
		var p goPackage
		if err := d.Decode(&p); errors.Is(err, io.EOF) {
			return all
		} else if err != nil {
			t.Fatal(err)
		}
		all = append(all, p)
	}
}

// walkSources parses each handwritten Go file, and passes it to visit with its path.
func walkSources(t *testing.T, visit func(files *token.FileSet, path string, file *ast.File)) {
	t.Helper()
	files := token.NewFileSet()
	err := fs.WalkDir(repository, ".", func(path string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && (entry.Name() == ".git" || entry.Name() == "node_modules"):
			return fs.SkipDir
		case !strings.HasSuffix(path, ".go"):
			return nil
		}
		file, err := parser.ParseFile(files, path, regularFile(t, path),
			parser.ParseComments|parser.SkipObjectResolution)
		if err == nil && !ast.IsGenerated(file) {
			visit(files, path, file)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}

func regularFile(t *testing.T, path string) []byte {
	t.Helper()
	info, err := fs.Lstat(repository, path)
	if err != nil || !info.Mode().IsRegular() {
		t.Fatalf("%s is not a regular file: %v", path, err)
	}
	body, err := fs.ReadFile(repository, path)
	if err != nil {
		t.Fatal(err)
	}
	return body
}
