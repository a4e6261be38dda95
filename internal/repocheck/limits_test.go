package repocheck

import (
	"go/ast"
	"go/constant"
	"go/parser"
	"go/token"
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

const limitsPage = "docs/reference/limits.md"

// limitConstants lists the constant behind each table row of limitsPage, in the page's order.
var limitConstants = []string{
	"internal/data/readers/grid.MaxRow",
	"internal/data/readers/xlsx.maxPartBytes",
	"internal/data/readers/xlsx.maxPartElements",
	"internal/data/readers/grid.maxDirectory",
	"internal/data/imagefile.MaxBytes",
	"internal/data/imagefile.maxPixels",
	"internal/data/imagefile.maxSide",
	"internal/config/yamlfile.maxSize",
	"internal/data/readers/grid.maxRatio",
	"internal/data/readers/grid.minAllowance",
	"internal/data/schemas.MaxColumns",
	"internal/data/schemas.MaxCategories",
	"internal/data/schemas.MaxNames",
	"internal/data/schemas.MaxID",
	"internal/data/productfile.MaxText",
	"internal/data/productfile.MaxAttributes",
	"internal/data/productfile.MaxValues",
	"node/store/internal/engine.maxValue",
	"internal/data/unavailable.MaxChange",
	"node/store/internal/ingest.maxBatchRows",
	"node/store/internal/ingest.maxBatchValues",
	"node/internal/inference.MaxBody",
	"node/internal/inference.maxHeaderBytes",
	"node/internal/inference.maxRows",
	"internal/predict/predictor.maxReasons",
	"internal/predict/predictor.MaxGeneratedRows",
	"node/internal/inference.maxImages",
	"internal/predict/predictor.MaxInputs",
	"node/internal/inference.maxParts",
	"internal/predict/predictor.maxTextBytes",
	"internal/predict/predictor.maxListItems",
	"node/internal/inference.maxFilterValues",
	"internal/basket.maxPast",
	"internal/predict/predictor.MaxRerank",
	"internal/predict/predictor.maxReranked",
	"node/internal/inference.maxBasket",
	"node/internal/openai.MaxMessages",
	"node/internal/openai.MaxPromptBytes",
	"node/internal/inference.maxReplyTokens",
	"node/internal/inference.maxGenerations",
	"internal/platform/sockets.maxConnections",
	"node/internal/inference.maxStreams",
	"coordinator/internal/cluster.maxAnonymousConnections",
	"coordinator/internal/cluster.maxConnectionsPerCaller",
}

var limitRow = regexp.MustCompile(`(?m)^\| (.*) \| ([\d,]+) ?(KiB|MiB)? \|$`)

func TestLimitsPageStatesTheConstants(t *testing.T) {
	rows := limitRow.FindAllStringSubmatch(string(regularFile(t, limitsPage)), -1)
	if len(rows) != len(limitConstants) {
		t.Fatalf("%s has %d limits, but limitConstants has %d", limitsPage, len(rows), len(limitConstants))
	}
	for i, row := range rows {
		stated, _ := strconv.ParseInt(strings.ReplaceAll(row[2], ",", ""), 10, 64)
		stated <<= map[string]int{"KiB": 10, "MiB": 20}[row[3]]
		dir, name, _ := strings.Cut(limitConstants[i], ".")
		if actual, _ := constant.Int64Val(constantIn(t, dir, name)); actual != stated {
			t.Errorf("%s: %q is %d, but %s is %d", limitsPage, row[1], stated, limitConstants[i], actual)
		}
	}
}

// constantIn evaluates a package's constant from its source, so that it need not be exported.
func constantIn(t *testing.T, dir, name string) constant.Value {
	files, _ := fs.Glob(repository, dir+"/*.go")
	for _, source := range files {
		file, err := parser.ParseFile(token.NewFileSet(), source, regularFile(t, source), 0)
		if err != nil {
			t.Fatal(err)
		}
		for _, decl := range file.Decls {
			group, ok := decl.(*ast.GenDecl)
			if !ok || group.Tok != token.CONST {
				continue
			}
			for _, spec := range group.Specs {
				values := spec.(*ast.ValueSpec)
				i := slices.IndexFunc(values.Names, func(n *ast.Ident) bool { return n.Name == name })
				if i >= 0 {
					return evaluate(t, dir, file, values.Values[i])
				}
			}
		}
	}
	t.Fatalf("%s has no constant %s", dir, name)
	return nil
}

func evaluate(t *testing.T, dir string, file *ast.File, e ast.Expr) constant.Value {
	switch e := e.(type) {
	case *ast.BasicLit:
		return constant.MakeFromLiteral(e.Value, e.Kind, 0)
	case *ast.Ident:
		return constantIn(t, dir, e.Name)
	case *ast.BinaryExpr:
		x, y := evaluate(t, dir, file, e.X), evaluate(t, dir, file, e.Y)
		if e.Op == token.SHL {
			bits, _ := constant.Uint64Val(y)
			return constant.Shift(x, e.Op, uint(bits))
		}
		return constant.BinaryOp(x, e.Op, y)
	case *ast.SelectorExpr:
		for _, imported := range file.Imports {
			dir := strings.TrimPrefix(strings.Trim(imported.Path.Value, `"`), module)
			if path.Base(dir) == e.X.(*ast.Ident).Name {
				return constantIn(t, dir, e.Sel.Name)
			}
		}
	}
	t.Fatalf("package %s: cannot evaluate a limit of the form %T", file.Name, e)
	return nil
}
