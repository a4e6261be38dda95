package refusal

import (
	"errors"
	"testing"
)

func TestBecauseKeepsTheTextAndTheInnermostReason(t *testing.T) {
	t.Parallel()
	if err := Because(nil, "unused"); err != nil {
		t.Errorf("no error became %v", err)
	}
	for want, inner := range map[string]error{
		"outer": errors.New("row 7 is damaged"),
		"inner": New("row 7 is damaged", "inner"),
	} {
		err := Because(inner, "outer")
		why, ok := errors.AsType[*Error](err)
		if !ok || why.Public != want || err.Error() != "row 7 is damaged" || !errors.Is(err, inner) {
			t.Errorf("%v has the reason %+v, want %q", err, why, want)
		}
	}
}
