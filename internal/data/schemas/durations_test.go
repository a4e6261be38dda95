package schemas

import (
	"testing"
	"time"
)

func TestParseDuration(t *testing.T) {
	for text, want := range map[string]string{
		"1 day 02:03:04": "26h3m4s", "3 days": "72h", "00:00:00": "0s", "-00:30:00": "-30m",
		"-1 days +02:00:00": "-22h", "-1 days -02:00:00": "-26h", "1 day -02:00:00": "22h",
		"26:48:40": "26h48m40s", "838:59:59.000000": "838h59m59s", "0 days 02:03:04.5": "2h3m4.5s",
		"1 day, 2:03:04": "26h3m4s", "-1 day, 23:00:00": "-1h", "2 Hours 30 mins": "2h30m",
		"1.5 weeks": "252h", "2天3小时": "51h", "P1DT2H": "26h", "PT0S": "0s", "P-1DT-2H": "-26h",
		"-P1DT2H": "-26h", "P0Y0M1DT0H0M4.25S": "24h4.25s", "P2W": "336h", "PT90M": "90m",
	} {
		d, _ := time.ParseDuration(want)
		if got, ok := ParseDuration(text); !ok || got != d {
			t.Errorf("%q: got %v, %v; want %v", text, got, ok, d)
		}
	}
	for _, text := range []string{"", "3", "2.5", "-", "P", "PT", "P1DT", "P1M", "P1Y", "1 mon 2 days",
		"1 year", "26:48", "1:60:00", "5m", "5 s", "days", "3 days late", "2026-03-04", "02:03:04 1 day",
		"999999999999 days", "Paid"} {
		if got, ok := ParseDuration(text); ok {
			t.Errorf("%q: got %v; want no duration", text, got)
		}
	}
}
