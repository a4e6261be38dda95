package internal_test

import (
	"testing"
	"time"

	"choir.example/internal/present/overview"
)

func TestRelative(t *testing.T) {
	now := time.Unix(2e9, 0)
	for d, want := range map[time.Duration]string{
		0: "just now", -59 * time.Second: "just now", -time.Minute: "1 minute ago",
		time.Second: "in under a minute", 47 * time.Hour: "in 47 hours", -48 * time.Hour: "2 days ago",
	} {
		if got := overview.RelativeTime(now.Add(d).UnixMilli(), now.UnixMilli()); got != want {
			t.Errorf("%v: %q, want %q", d, got, want)
		}
	}
}
