package infer

import (
	"fmt"
	"testing"
)

func TestSharedIDs(t *testing.T) {
	for want, visits := range map[string]map[string]int{
		"[]":                {"Cash 2": 1, "散客张三": 5, "张三散客": 5, "a": 3},
		"[Cash]":            {"Cash": 1, "a": 3},
		"[guest (not set)]": {"guest": 9, "Guest": 4, "(not set)": 3, "a": 3},
		"[散客 0]":            {"散客": 50, "0": 40, "a": 3},
	} {
		if got := fmt.Sprint(sharedIDs(visits)); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestANameIsNoCommonMarker(t *testing.T) {
	if common, own := SplitMarkers("散客张三,Cash,NA"); common != "NA" || own != "散客张三,Cash" {
		t.Errorf("got %q and %q", common, own)
	}
}
