package mobile_test

import (
	"go/importer"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"choir.example/internal/testutil/tier"
)

// The API uses only what gomobile can bind: strings, ints, booleans, errors and pointers to the
// package's own structs, in functions with at most one result besides an error.
func TestAPIHasOnlyTypesThatGomobileBinds(t *testing.T) {
	tier.Long.Require(t)
	scope := checked(t).Scope()
	node := types.NewPointer(scope.Lookup("Node").Type())
	fault := types.Universe.Lookup("error").Type()
	var all []types.Object
	for _, name := range scope.Names() {
		all = append(all, scope.Lookup(name))
	}
	for m := range types.NewMethodSet(node).Methods() {
		all = append(all, m.Obj())
	}
	for f := range node.Elem().Underlying().(*types.Struct).Fields() {
		all = append(all, f)
	}
	for _, o := range all {
		if !o.Exported() || o.Name() == "Node" {
			continue
		}
		used := []types.Type{o.Type()}
		if f, ok := o.Type().(*types.Signature); ok {
			used = nil
			for _, list := range []*types.Tuple{f.Params(), f.Results()} {
				for v := range list.Variables() {
					used = append(used, v.Type())
				}
			}
			if r := f.Results(); r.Len() > 2 || r.Len() == 2 && r.At(1).Type() != fault {
				t.Errorf("%s has results that gomobile cannot bind", o)
			}
		}
		for _, typ := range used {
			basic := slices.Contains([]string{"string", "int", "bool"}, types.Default(typ).String())
			if !basic && typ != fault && !types.Identical(typ, node) {
				t.Errorf("%s uses %s", o, typ)
			}
		}
	}
}

// checked returns the package's types from the compiler's export data.
func checked(t *testing.T) *types.Package {
	t.Helper()
	file, err := exec.Command("go", "list", "-export", "-f", "{{.Export}}", ".").Output()
	if err != nil {
		t.Fatal(err)
	}
	open := func(string) (io.ReadCloser, error) { return os.Open(strings.TrimSpace(string(file))) }
	p, err := importer.ForCompiler(token.NewFileSet(), "gc", open).Import("choir.example/node/mobile")
	if err != nil {
		t.Fatal(err)
	}
	return p
}
