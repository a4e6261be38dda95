package store

import (
	"fmt"
	"slices"
	"testing"
)

func TestAbsentNumbersAreNamedAndGiveNoWarning(t *testing.T) {
	lines := func(format string, first int) (text string) {
		for i := range 40 {
			text += fmt.Sprintf(format+"\n", first+i)
		}
		return text
	}
	for _, file := range []string{"order,items\n" + lines("o%d,1", 100),
		lines(`{"order":"o%d","items":1}`, 100), "order,items\n" + lines("o%d,1", 0)} {
		f := newKeyedTill(t)
		f.passes(orderHeader+f.orders(0, 100, 1), false)
		if got := f.passes(file, false).Skipped.Absent; !slices.Equal(got, []string{"amount"}) {
			t.Errorf("absent: %q", got)
		}
		// A day on which the column was absent does not make an empty column normal.
		f.refuses(orderHeader+lines("o%d,1,0", 200), "all values are 0 or empty")
		f.refuses(lines(`{"order":"o%d","items":1,"amount":null}`, 200), "are 0 or empty")
	}
}
