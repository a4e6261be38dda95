package advice

import (
	"slices"
	"testing"
)

func TestOnlyOfferedCommandsGetTheReadersFlags(t *testing.T) {
	var offers []byte
	sent := Offer(&offers, New("run ", Choir("job stop JOB", "a")), New("run choir job stop b"))
	sent = append(sent, Offer(&offers, New(Choir("job regroup --all"), " helps"))...)
	got := Context{Role: "operator", Dir: "otto"}.Address(offers, sent...)
	want := []string{"run choir job stop a --context otto", "run choir job stop b",
		"choir job regroup --all --context otto helps"}
	if !slices.Equal(got, want) {
		t.Errorf("%q, want %q", got, want)
	}
}
