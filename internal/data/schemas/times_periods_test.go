package schemas

import (
	"testing"
	"time"
)

func TestPeriodsAreReadAsTheirStart(t *testing.T) {
	zone := time.FixedZone("", 8*60*60)
	for text, want := range map[string]string{
		"2026-12": "2026-12-01", "2026/3": "2026-03-01", "2026年12月": "2026-12-01",
		"2026-W52": "2026-12-21", "2026-W01": "2025-12-29", "2026w53": "2026-12-28",
		"2025-W53": "", "2026-W00": "", "2026-13": "", "2026-00": "", "4711-12": "", "12/26": "",
	} {
		got, err := ReadTime(text, zone)
		start, _ := time.ParseInLocation(time.DateOnly, want, zone)
		if !got.Equal(start) || (err != nil) != (want == "") {
			t.Errorf("%s: got %v, %v; want %q", text, got, err, want)
		}
	}
}
