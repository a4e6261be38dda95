package schedule

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
	"time"

	"choir.example/internal/data/timezone"
)

// hours is the part of the day in which a node trains. The start hour (from) is inclusive, and the
// end hour (to) is exclusive. The range may span midnight. The zero value means the whole day.
type hours struct {
	from, to int
	zone     *time.Location // nil means the machine's time zone
}

// parseHours parses a range such as "22-6" or "22-6 Asia/Tokyo". An empty string means the whole
// day.
func parseHours(text string) (hours, error) {
	if text == "" {
		return hours{}, nil
	}
	var h hours
	var rest string
	text, zone, named := strings.Cut(text, " ")
	n, _ := fmt.Sscanf(text+" ", "%d-%d%s", &h.from, &h.to, &rest)
	if n != 2 || h.from < 0 || h.from > 23 || h.to < 0 || h.to > 24 || h.from == h.to ||
		strings.Contains(text, "+") {
		return hours{}, errors.New(`expected two different hours of the day, such as "22-6"`)
	}
	if !named {
		return h, nil
	}
	var err error
	if h.zone, err = timezone.Load(zone); err != nil {
		return hours{}, fmt.Errorf("which has an unknown time zone: %w", err)
	}
	return h, nil
}

// contains reports whether a time is within the hours.
func (h hours) contains(t time.Time) bool {
	if h == (hours{}) {
		return true
	}
	t = t.In(cmp.Or(h.zone, time.Local))
	if h.from < h.to {
		return t.Hour() >= h.from && t.Hour() < h.to
	}
	return t.Hour() >= h.from || t.Hour() < h.to
}

// NextHours returns when the training hours next start, or the zero time if they are in progress.
func (s *Schedule) NextHours() time.Time {
	h, _ := parseHours(s.Hours)
	t := s.Now()
	if h.contains(t) {
		return time.Time{}
	}
	// Search in steps of 15 minutes. Every time zone offset is a multiple of 15 minutes, so the
	// search cannot miss the start of a local hour.
	const step = 15 * time.Minute
	for t = t.Truncate(step); !h.contains(t); {
		t = t.Add(step)
	}
	return t
}

// CheckHours returns an error if text is not a valid range of hours.
func CheckHours(text string) error {
	_, err := parseHours(text)
	return err
}

// DescribeHours formats the training hours with their time zone. It returns "" if the node trains
// all day.
func (s *Schedule) DescribeHours() string {
	if h, _ := parseHours(s.Hours); h == (hours{}) || h.zone != nil {
		return s.Hours
	}
	return fmt.Sprintf("%s in this machine's time zone, %s",
		s.Hours, s.Now().Local().Format("MST -07:00"))
}
