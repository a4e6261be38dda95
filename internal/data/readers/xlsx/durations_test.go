package xlsx

import "testing"

func TestClockFormatBeyondADayIsADuration(t *testing.T) {
	for stored, want := range map[string]string{
		"0.5": "12:00:00", "1": "24:00:00", "1.3638888888888889": "32:44:00",
		"46113.125": "2026-04-01 03:00:00",
	} {
		if got := parseFormat("h:mm").cell(stored, false).Text; got != want {
			t.Errorf("%s: got %s, want %s", stored, got, want)
		}
	}
}
