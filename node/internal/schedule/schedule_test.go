package schedule

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"
)

func TestHours(t *testing.T) {
	t.Parallel()
	for text, in := range map[string]string{ // each letter is an included hour: a is 0:00 to 1:00
		"22-6": "abcdefwx", "6-9": "ghi", "0-24": "abcdefghijklmnopqrstuvwx", "23-0": "x",
		"": "abcdefghijklmnopqrstuvwx",
	} {
		h, err := parseHours(text)
		if err != nil {
			t.Errorf("%s: %v", text, err)
		}
		for hour := range 24 {
			at := time.Date(2026, 1, 2, hour, 59, 59, 0, time.Local)
			if got := h.contains(at); got != strings.ContainsRune(in, rune('a'+hour)) {
				t.Errorf("%s at %d: %v", text, hour, got)
			}
		}
	}
}

func TestModeOverridesHoursButNotAFork(t *testing.T) {
	t.Parallel()
	fork := ""
	s := &Schedule{Hours: "22-6", Fork: func() string { return fork },
		Now: func() time.Time { return time.Date(2030, 1, 1, 12, 0, 0, 0, time.Local) }}
	for mode, want := range map[Mode]string{
		ByConfig: "the current time is outside this node's training hours (22-6)",
		Paused:   "training is paused", Ready: "",
	} {
		s.Set(mode)
		if got := s.PauseReason(); got != want {
			t.Errorf("in mode %d it rests because %q, want %q", mode, got, want)
		}
	}
	s.Set(Ready)
	fork = "the log forked"
	if got := s.PauseReason(); got != fork {
		t.Errorf("after a fork it rests because %q", got)
	}
}

func TestPauseEndsOnlyWorkUnderWay(t *testing.T) {
	t.Parallel()
	var s Schedule
	unchanged := s.Unchanged()
	err := s.UntilPause(t.Context(), func(ctx context.Context) error {
		s.Set(Paused)
		<-ctx.Done()
		return ctx.Err()
	})
	if !errors.Is(err, ErrPaused) || unchanged.Err() == nil {
		t.Errorf("the work ended with %v, and the mode's context with %v", err, unchanged.Err())
	}
	err = s.UntilPause(t.Context(), func(ctx context.Context) error { return ctx.Err() })
	if err != nil {
		t.Errorf("work that began during the pause ended with %v", err)
	}
}

func TestHoursMayNameAZone(t *testing.T) {
	t.Parallel()
	now := time.Date(2030, 1, 1, 16, 50, 0, 0, time.UTC) // 1:50 in Tokyo
	for text, rests := range map[string]bool{"1-3 Asia/Tokyo": false, "1-3 +01:00": true} {
		s := &Schedule{Hours: text, Fork: func() string { return "" },
			Now: func() time.Time { return now }}
		if why := s.PauseReason(); (why != "") != rests || s.DescribeHours() != text {
			t.Errorf("%s: it rests because %q, and says %q", text, why, s.DescribeHours())
		}
	}
	if CheckHours("1-3 Asia/Tokio") == nil {
		t.Error("hours may name an unknown zone")
	}
}
