package repocheck

import (
	"fmt"
	"go/ast"
	"go/token"
	"go/types"
	"regexp"
	"slices"
	"strings"
	"testing"

	"choir.example/internal/protocol"
)

// A version number does not show which feature the code depends on, so non-test code must name a
// feature of internal/protocol instead.
func TestProductCodeNamesFeaturesNotVersions(t *testing.T) {
	version := regexp.MustCompile(`^protocol\.V\d+$`)
	walkSources(t, func(files *token.FileSet, path string, file *ast.File) {
		if strings.HasSuffix(path, "_test.go") {
			return
		}
		for node := range ast.Preorder(file) {
			if s, ok := node.(*ast.SelectorExpr); ok && version.MatchString(types.ExprString(s)) {
				t.Errorf("%s: %s is a version number; name a feature of internal/protocol",
					files.Position(s.Pos()), types.ExprString(s))
			}
		}
	})
}

// knowOldVersions lists the path prefixes of the code that may test a feature at or below the
// floor: the state machine, the audit verifier and the readers of stored files.
var knowOldVersions = []string{
	"internal/state/",
	"internal/job/jobspec/needs.go",                 // a replay rule of the state machine
	"internal/job/updatecodec/evaluation_compat.go", // a replay rule of the state machine
	"internal/testutil/audittest/",                  // writes old audit logs for the verifier's tests
	"privacy/audit/",
}

// Every peer has the features up to the floor, so a test for one of them guards dead code.
func TestOnlyReadersOfStoredDataTestOldFeatures(t *testing.T) {
	old := oldFeatures(t)
	walkSources(t, func(files *token.FileSet, path string, file *ast.File) {
		allowed := func(prefix string) bool { return strings.HasPrefix(path, prefix) }
		if strings.HasSuffix(path, "_test.go") || slices.ContainsFunc(knowOldVersions, allowed) {
			return
		}
		for node := range ast.Preorder(file) {
			if s, ok := node.(*ast.SelectorExpr); ok && old[types.ExprString(s)] {
				t.Errorf("%s: every peer has %s; delete the test and the code for older peers",
					files.Position(s.Pos()), types.ExprString(s))
			}
		}
	})
}

// oldFeatures returns the qualified names of the features at or below the floor.
func oldFeatures(t *testing.T) map[string]bool {
	oldVersions := map[string]bool{}
	for v := protocol.Oldest; v <= protocol.Floor; v++ {
		oldVersions[fmt.Sprint("V", v)] = true
	}
	old := map[string]bool{}
	walkSources(t, func(_ *token.FileSet, path string, file *ast.File) {
		if path != "internal/protocol/features.go" {
			return
		}
		for node := range ast.Preorder(file) {
			if c, ok := node.(*ast.ValueSpec); ok && oldVersions[types.ExprString(c.Values[0])] {
				old["protocol."+c.Names[0].Name] = true
			}
		}
	})
	if len(old) == 0 {
		t.Fatal("internal/protocol/features.go declares no feature at or below the floor")
	}
	return old
}
