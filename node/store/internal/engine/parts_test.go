package engine

import "testing"

// Changing a row's contents does not change its split, but a different file digest does.
func TestPartDependsOnFileAndNumber(t *testing.T) {
	s, moved := DefaultShares(), 0
	for n := 1; n <= 1000; n++ {
		part := PartOfRow(s, "aa", n)
		if again := PartOfRow(s, "aa", n); again != part {
			t.Fatalf("row %d goes to part %v, then to %v", n, part, again)
		}
		if part != PartOfRow(s, "ab", n) {
			moved++
		}
	}
	if moved < 250 || moved > 390 { // the expected share is 2 · 0.8 · 0.2
		t.Errorf("%d of 1000 rows are elsewhere in another file, want about 320", moved)
	}
}
