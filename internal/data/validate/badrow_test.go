package validate

import (
	"errors"
	"io"
	"strings"
	"testing"

	"choir.example/internal/data/schemas"
)

type lineRecorder []int

func (r *lineRecorder) Take(bad *BadRow) error {
	*r = append(*r, bad.Line)
	return nil
}

// skip passes n bad rows, starting at line 2, to limit until it returns an error.
func skip(limit *BadRowLimit, n int) (skipped Skipped, err error) {
	for line := 2; line < n+2 && err == nil; line++ {
		bad := NewBadRow("f", line, CellError{Column: "x", Err: io.ErrShortBuffer})
		err = limit.Add(bad, bad, &skipped)
	}
	return skipped, err
}

func TestBadRowLimit(t *testing.T) {
	skipped, err := skip(&BadRowLimit{Max: 7}, 7)
	if err != nil || skipped.Rows != 7 || len(skipped.First) != 5 ||
		skipped.First[0] != "f:2: column x: short buffer" {
		t.Errorf("%+v, %v", skipped, err)
	}
	_, err = skip(&BadRowLimit{Max: 7}, 9)
	if bad, ok := errors.AsType[*BadRow](err); !ok || bad.Line != 9 ||
		!errors.Is(err, io.ErrShortBuffer) {
		t.Errorf("the eighth row: %v", err)
	}
}

func TestAHandlerGetsAllBadRowsBeforeTheLimitApplies(t *testing.T) {
	for limit, rejected := range map[int]bool{0: true, 3: true, 4: false} {
		var lines lineRecorder
		l := &BadRowLimit{Max: limit, Handler: &lines}
		skipped, err := skip(l, 4)
		if err != nil || len(lines) != 4 {
			t.Fatalf("lines %v, %v", lines, err)
		}
		bad, ok := errors.AsType[*BadRow](l.Check(&skipped))
		if ok != rejected || ok && bad.Line != 2 {
			t.Errorf("limit %d: %v", limit, bad)
		}
	}
}

func TestRenamedColumnsAreMatchedByName(t *testing.T) {
	s := &schemas.Schema{Name: "s", Columns: []schemas.Column{{Name: "price"}, {Name: "town"}}}
	header := []string{"hometown", "unit_price"}
	err := RenamedColumnsError(s, []int{0, 1}, header, header)
	if !errors.Is(err, ErrUnknownColumn) ||
		!strings.Contains(err.Error(), `price is absent; if it was renamed to "unit_price"`) ||
		!strings.Contains(err.Error(), `town is absent; if it was renamed to "hometown"`) {
		t.Error(err)
	}
}
