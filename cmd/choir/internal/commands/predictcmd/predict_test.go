package predictcmd

import (
	"strings"
	"testing"
)

func TestTextOmitsTheScoresOfPadding(t *testing.T) {
	p := prediction{Outputs: []tensorView{{Name: "items", Data: []any{"tea", "jam", ""}},
		{Name: "scores", Data: []any{.5, 0., 0.}}}}
	var out strings.Builder
	p.print(&out, nil)
	if got := out.String(); got != "items tea jam\nscores 0.5 0\n" {
		t.Error(got)
	}
}
