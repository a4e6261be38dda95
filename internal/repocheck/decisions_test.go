package repocheck

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

const statePackage = "internal/state"

// changingRules lists the prefixes of the leader's rules, which may change in any release.
var changingRules = []string{"releasegate.", "stopping.", "difference.", "gate."}

// noRules lists the exceptions: a check of a range, and a text that Apply puts only into an error.
var noRules = []string{"gate.ValidDistance", "releasegate.Explain"}

// metrics lists the functions that compute or compare metrics.
var metrics = []string{"task.Values", "task.Better", "task.Within", "eval.AUCMillionths", "eval.Exceeds"}

// A replay must give the same history in every release. Apply therefore calls none of the leader's
// rules, and computes a metric only in the legacy rules for entries before protocol 8.
func TestApplyDecidesOnlyInLegacyRules(t *testing.T) {
	// The checker keeps no syntax, so parse the files again and find each name by its position.
	c := checkPackages(t, module+statePackage)
	callees := map[token.Position]*types.Func{}
	for id, object := range c.flow.info.Uses {
		if f, ok := object.(*types.Func); ok && f.Pkg() != nil {
			callees[c.files.Position(id.Pos())] = f
		}
	}
	files := token.NewFileSet()
	declarations := map[token.Position]*ast.FuncDecl{}
	own, _ := filepath.Glob(filepath.Join(root, statePackage, "*.go"))
	inner, _ := filepath.Glob(filepath.Join(root, statePackage, "*", "*.go"))
	for _, path := range slices.Concat(own, inner) {
		file, err := parser.ParseFile(files, path, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		for _, d := range file.Decls {
			if f, ok := d.(*ast.FuncDecl); ok {
				declarations[files.Position(f.Name.Pos())] = f
			}
		}
	}

	type visit struct {
		function *types.Func
		inLegacy bool
	}
	apply := c.checked[module+statePackage].Scope().Lookup("Apply").(*types.Func)
	seen := map[visit]bool{}
	legacyMetrics := 0
	for queue := []visit{{apply, false}}; len(queue) > 0; queue = queue[1:] {
		v := queue[0]
		at := c.files.Position(v.function.Pos())
		if seen[v] || declarations[at] == nil {
			continue
		}
		seen[v] = true
		inLegacy := v.inLegacy || strings.HasPrefix(filepath.Base(at.Filename), "legacy_")
		for node := range ast.Preorder(declarations[at]) {
			id, ok := node.(*ast.Ident)
			if !ok || callees[files.Position(id.Pos())] == nil {
				continue
			}
			callee := callees[files.Position(id.Pos())]
			name := callee.Pkg().Name() + "." + callee.Name()
			isRule := slices.ContainsFunc(changingRules, func(p string) bool { return strings.HasPrefix(name, p) })
			switch isMetric := slices.Contains(metrics, name); {
			case isRule && !slices.Contains(noRules, name) || isMetric && !inLegacy:
				t.Errorf("%s: Apply reaches %s; let the leader decide", files.Position(id.Pos()), name)
			case isMetric:
				legacyMetrics++
			}
			queue = append(queue, visit{callee, inLegacy})
		}
	}
	if legacyMetrics == 0 {
		t.Error("found no metric in the legacy rules, so the search is broken")
	}
}
