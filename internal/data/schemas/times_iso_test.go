package schemas

import (
	"math/rand/v2"
	"testing"
	"time"

	"choir.example/internal/data/timezone"
)

func TestISOTimesAreReadLikeAllOthers(t *testing.T) {
	berlin, err := timezone.Load("Europe/Berlin")
	if err != nil {
		t.Fatal(err)
	}
	valid := []string{"2024-02-29", "2026-03-29 02:30:00", "2026-10-25T02:30:59Z",
		"1900-12-31 23:59:59.123456789", "0000-04-30T00:00:00.5Z"}
	const others = "0123456789012369-: TZ.,+"
	rng := rand.New(rand.NewPCG(1, 2))
	read := 0
	for range 20_000 {
		text := []byte(valid[rng.IntN(len(valid))])
		for range rng.IntN(3) {
			text[rng.IntN(len(text))] = others[rng.IntN(len(others))]
		}
		text = text[:len(text)-rng.IntN(2)*rng.IntN(4)]
		zone := []*time.Location{time.UTC, berlin, sentinelZone}[rng.IntN(3)]
		got, ok := readISO(string(text), zone)
		if !ok {
			continue
		}
		read++
		want, err := readAnyTime(string(text), zone)
		if err != nil || !got.Equal(want) || got.Location() != want.Location() {
			t.Fatalf("%q in %v is %v, want %v (%v)", text, zone, got, want, err)
		}
	}
	if read < 5000 {
		t.Errorf("the fast path read only %d times", read)
	}
}
