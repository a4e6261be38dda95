package main

import (
	"cmp"
	"errors"
	"fmt"
	"go/ast"
	"go/build"
	"go/doc"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strings"

	"choir.example/internal/testutil/tier"
)

// A test is a top-level test, a fuzz target or an example with output.
type test struct {
	pkg, name   string       // directory and function name, such as ./node/store and TestRepair
	suites      []tier.Suite // all that it refers to
	required    tier.Suite   // the one without which it skips itself; empty in the unit tier
	file        string
	first, last int    // its lines
	scripts     string // the folder in testdata/script whose scripts it runs as subtests, if any
}

var (
	testName = regexp.MustCompile(`^(Test|Fuzz)($|[^a-z])`)
	// bypass matches calls that tests must not use, such as t.Skip, testing.Short and flag
	// definitions. With them, a test could be skipped in every tier without anyone noticing.
	bypass = regexp.MustCompile(`^(testing\.Short|\w*\.Skip(f|Now)?|` +
		`flag\.(Bool|Duration|Float|Func|Int|Lookup|String|Text|Uint|Var)\w*)$`)
)

// scan finds the tests and their suites. It returns an error for code that could exclude a
// test from every tier: a test flag, a direct call to Skip, a build constraint that CI does not
// satisfy, or a reference to a suite outside a test function.
func scan(tree fs.FS) ([]test, error) {
	s := scanner{tree: tree, files: token.NewFileSet()}
	err := fs.WalkDir(tree, ".", func(name string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && ignored(name):
			return fs.SkipDir
		case strings.HasSuffix(name, ".go"):
			return s.file(name)
		}
		return nil
	})
	return s.tests, errors.Join(append(s.violations, err)...)
}

// ignored reports whether scan should skip a directory. The package that implements the tiers is
// exempt from their rules.
func ignored(dir string) bool {
	base := path.Base(dir)
	return dir != "." && base[0] == '.' || base == "testdata" || base == "node_modules" ||
		slices.Contains([]string{"build", "dist", "internal/testutil/tier"}, dir)
}

type scanner struct {
	tree       fs.FS
	files      *token.FileSet
	tests      []test
	violations []error
}

func (s *scanner) file(name string) error {
	text, err := fs.ReadFile(s.tree, name)
	if err != nil || !strings.HasSuffix(name, "_test.go") && !strings.Contains(string(text), `"testing"`) {
		return err
	}
	file, err := parser.ParseFile(s.files, name, text,
		parser.SkipObjectResolution|parser.ParseComments)
	if err != nil {
		return err
	}
	built, err := s.builtInCI(name)
	if err != nil {
		return err
	}
	for _, spec := range file.Imports {
		if spec.Name != nil && strings.HasSuffix(spec.Path.Value, `/testutil/tier"`) {
			s.addViolation(spec, "import package tier without an alias; otherwise no CI stage finds "+
				"these tests")
		}
	}
	for _, decl := range file.Decls {
		suites := s.inspect(decl)
		f, ok := decl.(*ast.FuncDecl)
		isTest := ok && f.Recv == nil && f.Name.Name != "TestMain" && testName.MatchString(f.Name.Name)
		switch {
		case isTest && !built && !emulated.MatchString(name+" "+f.Name.Name):
			s.addViolation(decl, "no test tier builds %s on linux/amd64; replace its build constraint "+
				"with a suite from package tier", f.Name)
		case built && (isTest || ok && hasOutput(file, f)):
			s.tests = append(s.tests, s.describe(name, f, suites))
		case !isTest && len(suites) > 0:
			s.addViolation(decl, "the suite %s is named outside of a test; move it into the test", suites[0])
		}
	}
	return nil
}

// hasOutput reports whether a function is an example that go test runs.
func hasOutput(file *ast.File, f *ast.FuncDecl) bool {
	name, ok := strings.CutPrefix(f.Name.Name, "Example")
	return ok && slices.ContainsFunc(doc.Examples(file), func(e *doc.Example) bool {
		return e.Name == name && e.Output != ""
	})
}

func (s *scanner) describe(file string, f *ast.FuncDecl, suites []tier.Suite) test {
	t := test{pkg: "./" + path.Dir(file), name: f.Name.Name, suites: suites, file: file,
		first: s.files.Position(f.Pos()).Line, last: s.files.Position(f.End()).Line}
	ast.Inspect(f, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.FuncLit:
			return false // a subtest may require more than its parent
		case *ast.CallExpr:
			if method, ok := n.Fun.(*ast.SelectorExpr); ok && method.Sel.Name == "Require" {
				t.required = cmp.Or(t.required, suiteNamed(method.X))
			}
			if types.ExprString(n.Fun) == "runScripts" && len(n.Args) == 2 {
				t.scripts = strings.Trim(types.ExprString(n.Args[1]), `"`)
			}
		}
		return true
	})
	return t
}

// suiteNamed returns the suite of an expression such as tier.Long, and otherwise "".
func suiteNamed(n ast.Node) tier.Suite {
	name, ok := strings.CutPrefix(selector(n), "tier.")
	suite := tier.Suite(strings.ToLower(name))
	if !ok || !slices.Contains(tier.Suites(), suite) {
		return ""
	}
	return suite
}

// `emulated` matches the tests that CI runs only in its "arm" and "windows" stages. The ordinary
// Linux build excludes these tests. The pattern is applied to strings of the form "FILE TESTNAME".
var emulated = regexp.MustCompile(`^(internal/kernel/\w+_arm64_test\.go|` +
	`internal/platform/power/\w+_windows_test\.go|` +
	`(node/store/internal/engine|privacy/seal)/\w+_windows_test\.go TestWindows)`)

func (s *scanner) builtInCI(name string) (bool, error) {
	ci := build.Default
	ci.GOOS, ci.GOARCH, ci.CgoEnabled, ci.JoinPath = "linux", "amd64", false, path.Join
	ci.OpenFile = func(name string) (io.ReadCloser, error) { return s.tree.Open(name) }
	return ci.MatchFile(path.Split(name))
}

// inspect returns the test suites that a declaration refers to. It also records a violation for
// each call, such as t.Skip, that could exclude a test from every test tier.
func (s *scanner) inspect(decl ast.Decl) (suites []tier.Suite) {
	ast.Inspect(decl, func(n ast.Node) bool {
		if call, ok := n.(*ast.CallExpr); ok && bypass.MatchString(selector(call.Fun)) {
			s.addViolation(n, "calling %s may exclude the test from every tier; require a suite instead, "+
				"or use tier.Unsupported or tier.Size",
				selector(call.Fun))
		}
		if suite := suiteNamed(n); suite != "" && !slices.Contains(suites, suite) {
			suites = append(suites, suite)
		}
		return true
	})
	return suites
}

// selector returns the last two names of a selector expression, such as "t.Skip" for s.t.Skip. It
// returns "" if n is not a selector.
func selector(n ast.Node) string {
	sel, ok := n.(*ast.SelectorExpr)
	if !ok {
		return ""
	}
	owner := ""
	switch x := sel.X.(type) {
	case *ast.Ident:
		owner = x.Name
	case *ast.SelectorExpr:
		owner = x.Sel.Name
	}
	return owner + "." + sel.Sel.Name
}

func (s *scanner) addViolation(n ast.Node, format string, args ...any) {
	s.violations = append(s.violations,
		fmt.Errorf("%s: %s", s.files.Position(n.Pos()), fmt.Sprintf(format, args...)))
}
