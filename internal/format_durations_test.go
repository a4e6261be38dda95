package internal_test

import (
	"testing"

	"choir.example/internal/present/format"
)

func TestShortDurations(t *testing.T) {
	got := format.ShortDurations("from 24h0m0s to 1h30m0s, 10m0s, 1h0m5s, 1m30s or 0s")
	if want := "from 24h to 1h30m, 10m, 1h0m5s, 1m30s or 0s"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
