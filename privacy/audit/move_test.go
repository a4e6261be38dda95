package audit

import "testing"

func TestOnlyASoleCoordinatorMoves(t *testing.T) {
	for _, c := range []struct {
		voters map[string][][]byte
		moves  bool
	}{
		{map[string][][]byte{"a": nil}, true},
		{map[string][][]byte{"b": nil}, false},
		{map[string][][]byte{"a": nil, "b": nil}, false},
	} {
		h := &history{voters: c.voters}
		if err := h.move(&CoordinatorMoved{"a", "a:2", 1}); (err == nil) != c.moves {
			t.Errorf("among %v: %v", c.voters, err)
		}
	}
}
