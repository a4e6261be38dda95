package repocheck

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// allowedMatches lists the texts that code outside internal/reasons/legacy.go may search for,
// exactly as they appear in the source.
var allowedMatches = []string{
	// Errors from gRPC and bbolt that have no distinct type.
	`"EOF"`, `"connection reset"`, `"mmap too large"`, `"mmap allocate error"`,
	// File formats.
	`"\nend of trees"`, `"binary sigmoid:"`,
	// These only prevent a message from repeating words, and do not depend on the wording.
	`doing`, `state.ErrState.Error() + ": "`,
	// An officer's own note must not name the person who is erased.
	`strings.ToLower(id)`,
	// This removes cells, which may hold search terms, whatever the wording around them.
	`quotedText.ReplaceAllStringFunc`,
}

// Rewording a message must not change behaviour. Branch on a code from internal/reasons, or on
// errors.Is.
func TestNoBranchOnMessageText(t *testing.T) {
	files, used := token.NewFileSet(), map[string]bool{}
	skipped := []string{".git", "node_modules", "testdata", "testutil", "nodetest", "fedtest",
		"fixture"}
	err := fs.WalkDir(repository, ".", func(path string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && slices.Contains(skipped, entry.Name()):
			return fs.SkipDir
		case !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go"),
			path == "internal/reasons/legacy.go":
			return nil
		}
		file, err := parser.ParseFile(files, path, regularFile(t, path),
			parser.ParseComments|parser.SkipObjectResolution)
		if err != nil || ast.IsGenerated(file) {
			return err
		}
		for _, sought := range textMatches(file) {
			text := types.ExprString(sought)
			used[text] = true
			if !slices.Contains(allowedMatches, text) {
				t.Errorf("%s: looks for %s in a message", files.Position(sought.Pos()), text)
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	for _, text := range allowedMatches {
		if !used[text] {
			t.Errorf("no code looks for %s; remove it from allowedMatches", text)
		}
	}
}

func TestTextMatches(t *testing.T) {
	for statement, want := range map[string]int{
		`_ = strings.Contains(err.Error(), word)`:                   1,
		`_ = strings.HasPrefix(j.Reason, hold)`:                     1,
		`_ = strings.Contains(text, "has no table")`:                1,
		`_ = strings.Contains(s.GetTrouble(), errNoLeader.Error())`: 1,
		`_ = pattern.MatchString(why.String())`:                     1,
		`_ = err.Error() == "EOF"`:                                  1,
		`_ = "paused" != d.GetReason()`:                             1,
		`switch s.Reason { case "paused": }`:                        1,
		`_ = strings.HasPrefix(path, "/tmp/")`:                      0,
		`_ = j.Reason == ""`:                                        0,
		`_ = logged != err.Error()`:                                 0,
		`_ = c.Reason == audit.ReasonGroupSum`:                      0,
	} {
		source := "package p; func _() { " + statement + " }"
		file, err := parser.ParseFile(token.NewFileSet(), "", source, 0)
		if err != nil {
			t.Fatal(err)
		}
		if got := len(textMatches(file)); got != want {
			t.Errorf("%s: %d matches, want %d", statement, got, want)
		}
	}
}

var (
	searchCall = regexp.MustCompile(
		`^strings\.(Contains|(Has|Cut|Trim)(Prefix|Suffix)|Cut|(Last)?Index|Replace(All)?|Count)$`)
	regexpCall = regexp.MustCompile(`\.(MatchString|FindString\w*|ReplaceAllString\w*)$`)
	message    = regexp.MustCompile(
		`\.(Error|Message|Sentence)\(\)|(?i)\b(get)?(reason|trouble|why|hint)\b|\breasonpb\.`)
	twoWords = regexp.MustCompile(`^".*[a-z]{2} [a-z]{2}`)
)

// textMatches returns the expressions that a file searches for in a message, and the phrases that
// it searches for in any text. It relies on identifier names, not on types.
func textMatches(file *ast.File) (sought []ast.Expr) {
	isMessage := func(e ast.Expr) bool {
		_, joined := e.(*ast.BinaryExpr) // a message that is being concatenated
		return !joined && message.MatchString(types.ExprString(e))
	}
	compare := func(subject, with ast.Expr) {
		text, ok := with.(*ast.BasicLit)
		if ok && text.Kind == token.STRING && text.Value != `""` && isMessage(subject) {
			sought = append(sought, with)
		}
	}
	for node := range ast.Preorder(file) {
		switch n := node.(type) {
		case *ast.CallExpr:
			switch name := types.ExprString(n.Fun); {
			case searchCall.MatchString(name) &&
				(isMessage(n.Args[0]) || twoWords.MatchString(types.ExprString(n.Args[1]))):
				sought = append(sought, n.Args[1])
			case regexpCall.MatchString(name) && len(n.Args) > 0 && isMessage(n.Args[0]):
				sought = append(sought, n.Fun)
			}
		case *ast.BinaryExpr:
			if n.Op == token.EQL || n.Op == token.NEQ {
				compare(n.X, n.Y)
				compare(n.Y, n.X)
			}
		case *ast.SwitchStmt:
			for _, clause := range n.Body.List {
				for _, value := range clause.(*ast.CaseClause).List {
					if n.Tag != nil {
						compare(n.Tag, value)
					}
				}
			}
		}
	}
	return sought
}
