package nearness

import (
	"errors"
	"go/parser"
	"go/token"
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strings"
)

// packages holds the Go files of a module by their directory.
type packages map[string][]goFile

type goFile struct {
	path    string
	imports []string // directories of the same module
}

func (f goFile) isTest() bool { return strings.HasSuffix(f.path, "_test.go") }

var moduleLine = regexp.MustCompile(`(?m)^module (\S+)`)

func readPackages(tree fs.FS) (packages, error) {
	goMod, err := fs.ReadFile(tree, "go.mod")
	if err != nil {
		return nil, err
	}
	module := moduleLine.FindSubmatch(goMod)
	if module == nil {
		return nil, errors.New("go.mod names no module")
	}
	all := packages{}
	return all, fs.WalkDir(tree, ".", func(name string, d fs.DirEntry, err error) error {
		if err != nil || name == "." {
			return err
		}
		if d.IsDir() && (d.Name()[0] == '.' || d.Name() == "testdata" || d.Name() == "node_modules") {
			return fs.SkipDir
		}
		if d.IsDir() || path.Ext(name) != ".go" {
			return nil
		}
		text, err := fs.ReadFile(tree, name)
		if err != nil {
			return err
		}
		parsed, err := parser.ParseFile(token.NewFileSet(), name, text, parser.ImportsOnly)
		if err != nil {
			return err
		}
		f := goFile{path: name}
		for _, spec := range parsed.Imports {
			if dir, ok := strings.CutPrefix(unquote(spec.Path.Value), string(module[1])+"/"); ok {
				f.imports = append(f.imports, dir)
			}
		}
		all[path.Dir(name)] = append(all[path.Dir(name)], f)
		return nil
	})
}

// owner returns the nearest directory above a file that has Go files, or else ".".
func (all packages) owner(name string) string {
	dir := path.Dir(name)
	for dir != "." && all[dir] == nil {
		dir = path.Dir(dir)
	}
	return dir
}

// importersOf returns the packages that import one of the given ones, perhaps only in a test.
func (all packages) importersOf(dirs map[string]bool) map[string]bool {
	importers := map[string]bool{}
	for dir, files := range all {
		for _, f := range files {
			if slices.ContainsFunc(f.imports, func(imported string) bool { return dirs[imported] }) {
				importers[dir] = true
			}
		}
	}
	return importers
}

// testsOf returns the test files of packages. A package without any shares another directory's
// test binary, so its tests are the files that import it.
func (all packages) testsOf(dirs map[string]bool) []string {
	shares := func(dir string) bool {
		return dirs[dir] && !slices.ContainsFunc(all[dir], goFile.isTest)
	}
	var tests []string
	for dir, files := range all {
		for _, f := range files {
			if f.isTest() && (dirs[dir] || slices.ContainsFunc(f.imports, shares)) {
				tests = append(tests, f.path)
			}
		}
	}
	return tests
}
