package repocheck

import (
	"go/ast"
	"go/token"
	"go/types"
	"regexp"
	"strings"
	"testing"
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
