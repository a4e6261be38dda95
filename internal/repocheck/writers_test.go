package repocheck

import (
	"regexp"
	"strings"
	"testing"
)

// rereadCSV lists the code whose CSV is input for choir itself, and so must not change any cell.
var rereadCSV = []string{
	"cmd/choir/internal/commands/predictcmd/plans.go",
	"cmd/choir/internal/jobfile",
	"cmd/choir/internal/workflow/replay/nodeapi.go",
	"internal/data/datatest",
	"internal/data/readers",
	"internal/data/samples",
}

// All CSV goes through csvwriter, which guards against spreadsheet formulas.
func TestOneCSVWriter(t *testing.T) {
	another := regexp.MustCompile(`\bcsv\.(New)?Writer\b|\w "encoding/csv"`)
	for name, text := range textFiles(t, repository) {
		if !strings.HasSuffix(name, ".go") || strings.HasSuffix(name, "_test.go") ||
			under(name, "examples") || under(name, "internal/encoding/csvwriter") {
			continue
		}
		if another.MatchString(strings.ReplaceAll(text, `import "`, `"`)) {
			t.Errorf("%s has its own CSV writer; use csvwriter.New", name)
		}
		if strings.Contains(text, "csvwriter.Verbatim") && !underAny(name, rereadCSV) {
			t.Errorf("%s does not guard against formulas; use csvwriter.New", name)
		}
	}
}
