package validate

import (
	"errors"
	"maps"
	"math"
	"slices"
	"testing"
)

func TestDecide(t *testing.T) {
	for _, c := range []struct {
		Warning
		asIs, rejected, warned bool
	}{
		{Warning: Warning{Level: Possible}, warned: true},
		{Warning: Warning{Level: Likely}, rejected: true},
		{Warning: Warning{Level: Likely}, asIs: true},
		{Warning: Warning{Level: Certain}, rejected: true},
		{Warning: Warning{Level: Certain}, asIs: true},
		{Warning: Warning{Kind: Notation}, asIs: true, warned: true},
	} {
		var r Review
		texts, err := r.Decide("f", []Warning{c.Warning}, c.asIs)
		if errors.Is(err, ErrRejected) != c.rejected || (len(texts) == 1) != c.warned ||
			len(r.Warned) != len(texts) {
			t.Errorf("%+v: %q, %v", c, texts, err)
		}
	}
}

func TestManyWarningsAreTruncatedButAllKept(t *testing.T) {
	var r Review
	w := Warning{Column: "x", Part: "f/1.parquet", Line: 3, Message: "m", Hint: "h"}
	texts, _ := r.Decide("f", slices.Repeat([]Warning{w}, 20), false)
	if len(texts) != maxListed+1 || texts[0] != "f/1.parquet:3: column x: m; h" ||
		len(r.Warned) != 20 {
		t.Errorf("%q, %d kept", texts, len(r.Warned))
	}
}

func TestNotesOfFurtherRows(t *testing.T) {
	old := Notes{"a": {Units: "€"}, "b": {Digits: digitsKept}}
	got := old.With(Notes{"a": {Units: "$", Former: "€", Jumped: true, Confirmed: true},
		"c": {Jumped: true}}, 7)
	want := Notes{"a": {Units: "$", Former: "€", Since: 7}, "b": {Digits: digitsKept}}
	if !maps.Equal(got, want) || old["a"].Units != "€" {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func TestPendingCorrections(t *testing.T) {
	large, small := Pending{Rows: 10}, Pending{Rows: 10, Small: true}
	if !large.Corrects(1250, 12.5) || large.Corrects(1250, 600) ||
		!large.Corrects(1250, math.NaN()) {
		t.Error("numbers that were too large")
	}
	if !small.Corrects(0, 12.5) || small.Corrects(12.5, 1) || (Pending{}).Corrects(1250, 1) {
		t.Error("numbers that were too small")
	}
	if (Pending{Rows: 10, Corrected: 8}).Ended() || !(Pending{Rows: 10, Corrected: 9}).Ended() {
		t.Error("a warning ends at nine tenths")
	}
}
