package store

import (
	"fmt"
	"testing"

	"choir.example/node/internal/nodetest"
)

func TestATableKeepsItsSpellingOfIDs(t *testing.T) {
	for _, folds := range []bool{true, false} {
		f := &till{forgetful: newForgetful(t)}
		for n, setting := range []bool{folds, !folds} {
			_, err := f.SetSchema("t", nodetest.ParseSchema(t, fmt.Sprintf(`{"name":"t","unit":"row",
				"label":"amount","foldIds":%v,"columns":[{"name":"who","kind":"id",`+hashedOwner+`},
				{"name":"items","kind":"numeric","max":9},{"name":"amount","kind":"numeric","max":9}]}`,
				setting)))
			f.ok(err)
			file := fmt.Sprintf("who,items,amount\n77.0,%d,1\nAda\u00a0L,%[1]d,1\n", n)
			done, err := f.take(file, false)
			f.ok(err)
			if warned := len(done.Skipped.Warnings) > 0; warned == folds {
				t.Errorf("foldIds %v: warnings %q", folds, done.Skipped.Warnings)
			}
		}
		if got := f.named("t").Schema().FoldIDs; got != folds {
			t.Errorf("foldIds changed to %v", got)
		}
		for _, id := range []string{"77", "77.0", "Ada\u00a0L"} {
			if owned := f.owner(id); len(owned.Tables) != 1 || len(owned.Tables[0].Rows) != 2 {
				t.Errorf("foldIds %v: %q owns %+v", folds, id, owned)
			}
		}
	}
}
