package repocheck

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"slices"
	"testing"
)

// In "if f.Close(); err != nil", err looks like the result of Close. An if may therefore have an
// init statement only if the condition uses a value that the statement sets.
func TestIfHeadsHideNoStatement(t *testing.T) {
	walkSources(t, func(files *token.FileSet, _ string, file *ast.File) {
		for _, hidden := range hiddenStatements(file) {
			t.Errorf("%s: the condition does not test this statement; give it a line of its own",
				files.Position(hidden.Pos()))
		}
	})
}

func TestHiddenStatements(t *testing.T) {
	for head, want := range map[string]int{
		"err != nil":                             0,
		"err := f(); err != nil":                 0,
		"_, ok := m[k]; !ok":                     0,
		"s.n++; s.n > 3":                         0,
		"s.conn, err = dial(); s.conn.Closed()":  0,
		"f.Close(); err != nil":                  1,
		"n = 3; s.n > 3":                         1,
		"n++; done":                              1,
		"x := f(); done":                         1,
		"c <- 1; done":                           1,
		"done {} else if f.Close(); err != nil ": 1,
	} {
		source := "package p; func _() { if " + head + " {} }"
		file, err := parser.ParseFile(token.NewFileSet(), "", source, 0)
		if err != nil {
			t.Fatal(err)
		}
		if got := len(hiddenStatements(file)); got != want {
			t.Errorf("if %s: %d hidden statements, want %d", head, got, want)
		}
	}
}

// hiddenStatements returns the init statements of ifs that set nothing that the condition reads.
func hiddenStatements(file *ast.File) (hidden []ast.Stmt) {
	for node := range ast.Preorder(file) {
		s, ok := node.(*ast.IfStmt)
		if !ok || s.Init == nil {
			continue
		}
		var set []ast.Expr
		switch init := s.Init.(type) {
		case *ast.AssignStmt:
			set = init.Lhs
		case *ast.IncDecStmt:
			set = []ast.Expr{init.X}
		}
		if !slices.ContainsFunc(set, func(e ast.Expr) bool { return reads(s.Cond, e) }) {
			hidden = append(hidden, s.Init)
		}
	}
	return hidden
}

// reads reports whether the operand is part of the condition.
func reads(condition, operand ast.Expr) bool {
	want := types.ExprString(operand)
	fields := map[ast.Expr]bool{} // n in s.n is not the variable n
	for node := range ast.Preorder(condition) {
		if selector, ok := node.(*ast.SelectorExpr); ok {
			fields[selector.Sel] = true
		}
		if e, ok := node.(ast.Expr); ok && !fields[e] && types.ExprString(e) == want {
			return true
		}
	}
	return false
}
