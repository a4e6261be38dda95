package main

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"choir.example/internal/testutil/tier"
	"choir.example/simulate"
)

// The experiment "quick" learns from the rows of each kind of example, and from a file of only 40
// rows.
func TestQuickFollowsTheRows(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	const examples = "../../examples/shop/"
	all, err := os.ReadFile(examples + "purchase/sample.csv")
	if err != nil {
		t.Fatal(err)
	}
	few := filepath.Join(t.TempDir(), "few.csv")
	head := strings.Join(strings.SplitAfter(string(all), "\n")[:41], "")
	if err := os.WriteFile(few, []byte(head), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		example, rows, figure string
		minimum               float64
	}{{"questions", "", "accuracy", .2}, {"recommend", "", "hr@10", .4}, {"delivery", "", "r2", .4},
		{"purchase", few, "accuracy", .5}} {
		if c.rows == "" {
			c.rows = examples + c.example + "/sample.csv"
		}
		out, errs, code := choir(t, "simulate", "run", "quick", "-o", "json", "--out", t.TempDir(),
			"--set", "data.path="+c.rows, "--set", "data.schema="+examples+c.example+"/schema.yaml",
			"--set", "rounds=30", "--set", "evaluation.every=30")
		var r simulate.Result
		if err := json.Unmarshal([]byte(out), &r); err != nil || code != 0 {
			t.Fatalf("%s: %v\n%s", c.example, err, errs)
		}
		if strings.Contains(out, "trains a sequence model") != (c.example == "recommend") {
			t.Errorf("%s has the notes %q", c.example, r.Notes)
		}
		if r.Figures[c.figure] < c.minimum || r.Chance && c.rows != few {
			t.Errorf("%s: %v, want %s of at least %v", c.example, r.Figures, c.figure, c.minimum)
		}
	}
	_, errs, code := choir(t, "simulate", "run", "quick", "--set", "architecture.name=mlp", "--set",
		"data.path="+examples+"questions/sample.csv", "--set",
		"data.schema="+examples+"questions/schema.yaml")
	if code != 1 || !strings.Contains(errs, "text") {
		t.Errorf("a perceptron on texts: exit %d, %s", code, errs)
	}
	_, errs, code = choir(t, "simulate", "run", "quick", "--set", "recommend=baskets", "--set",
		"data.path=unread.csv")
	if code != 1 || !strings.Contains(errs, "choir simulate replay") {
		t.Errorf("an experiment with baskets: exit %d, %s", code, errs)
	}
}
