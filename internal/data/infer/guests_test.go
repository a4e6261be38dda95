package infer

import "testing"

// A node that joins must learn the marker, or it takes its guests for one customer.
func TestWordsForGuestsAreCommonMarkers(t *testing.T) {
	if common, own := SplitMarkers("guest,Anna,NA"); common != "guest,NA" || own != "Anna" {
		t.Errorf("got %q and %q", common, own)
	}
}
