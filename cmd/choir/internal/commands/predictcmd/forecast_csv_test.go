package predictcmd

import (
	"bufio"
	"encoding/json"
	"strings"
	"testing"
)

func TestForecastsHoldNoFormulas(t *testing.T) {
	var text strings.Builder
	out := bufio.NewWriter(&text)
	rowWriter(out, []string{"item", "value"}, false)([]any{"=1+1", json.Number("-2.5")})
	const want = "item,value\n'=1+1,-2.5\n"
	if err := out.Flush(); err != nil || text.String() != want {
		t.Errorf("%q, want %q: %v", text.String(), want, err)
	}
}
