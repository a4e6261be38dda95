package internal_test

import (
	"testing"

	"choir.example/internal/memo"
)

func TestOnlyTheLastResultIsReused(t *testing.T) {
	var last memo.Last[int, int]
	calls := 0
	for _, key := range []int{0, 0, 1, 1, 0} {
		if got := last.Get(key, func() int { calls++; return key + 7 }); got != key+7 {
			t.Errorf("key %d gives %d", key, got)
		}
	}
	if calls != 3 {
		t.Errorf("%d calls, want 3", calls)
	}
}
