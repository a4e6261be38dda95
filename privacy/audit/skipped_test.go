package audit

import (
	"strings"
	"testing"
)

func TestConfirmationsNameSkippedTables(t *testing.T) {
	for skipped, valid := range map[string]bool{"": true, "a:b, 销量": true, "a\nb": false,
		strings.Repeat("a", maxSkippedBytes+1): false} {
		sent := Confirmation{Node: "n", Outcome: OutcomeDone, Gaps: NoGaps, Skipped: skipped}
		got, err := DecodeConfirmation(sent.Encode())
		if err != nil || got.Gaps != NoGaps || got.Skipped != skipped {
			t.Errorf("%q: decoded %+v, %v", skipped, got, err)
		}
		if err := got.checkOutcome(&Order{Action: OrderErase}); (err == nil) != valid {
			t.Errorf("%q: %v", skipped, err)
		}
	}
}
