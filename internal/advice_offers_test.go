package internal_test

import (
	"slices"
	"testing"

	"choir.example/internal/present/advice"
)

func TestOnlyOfferedCommandsGetTheReadersFlags(t *testing.T) {
	var offers []byte
	sent := advice.Offer(&offers, advice.New("run ", advice.Choir("job stop JOB", "a")),
		advice.New("run choir job stop b"))
	sent = append(sent, advice.Offer(&offers,
		advice.New(advice.Choir("job regroup --all"), " helps"))...)
	got := advice.Context{Role: "operator", Dir: "otto"}.Address(offers, sent...)
	want := []string{"run choir job stop a --context otto", "run choir job stop b",
		"choir job regroup --all --context otto helps"}
	if !slices.Equal(got, want) {
		t.Errorf("%q, want %q", got, want)
	}
}
