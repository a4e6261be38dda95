package internal_test

import (
	"errors"
	"testing"

	"choir.example/internal/reasons"
	"choir.example/node/internal/refusal"
)

func TestBecauseKeepsTheTextAndTheInnermostReason(t *testing.T) {
	t.Parallel()
	if err := refusal.Because(nil, "unused"); err != nil {
		t.Errorf("no error became %v", err)
	}
	for want, inner := range map[reasons.Code]error{
		"outer": errors.New("row 7 is damaged"),
		"inner": refusal.New("row 7 is damaged", "inner"),
	} {
		err := refusal.Because(inner, "outer")
		why, ok := errors.AsType[*refusal.Error](err)
		if !ok || !why.Public.Is(want) ||
			err.Error() != "row 7 is damaged" || !errors.Is(err, inner) {
			t.Errorf("%v has the reason %+v, want %q", err, why, want)
		}
	}
}
