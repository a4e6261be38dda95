package internal_test

import (
	"testing"
	"time"

	"choir.example/internal/config/setting"
)

func TestParseDuration(t *testing.T) {
	for text, want := range map[string]time.Duration{
		"30d": 720 * time.Hour, "1d12h": 36 * time.Hour, "0.5d": 12 * time.Hour, "90m": 90 * time.Minute,
		"0": 0, "2d30m1s": 48*time.Hour + 30*time.Minute + time.Second,
	} {
		if d, err := setting.ParseDuration(text); err != nil || d != want {
			t.Errorf("%s is %v, %v, want %v", text, d, err, want)
		}
	}
	for _, text := range []string{"", "d", "3", "1dd", "1d5", "xd", "1e9d", "NaNd", "30 d", "1d 2h",
		"1h2d"} {
		if d, err := setting.ParseDuration(text); err == nil {
			t.Errorf("%q is %v, want an error", text, d)
		}
	}
}
