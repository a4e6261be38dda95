package timezone

import (
	"testing"
	"time"
)

func TestLoad(t *testing.T) {
	summer := time.Date(2026, 7, 1, 12, 0, 0, 0, time.UTC)
	for name, hour := range map[string]int{
		"Europe/Berlin": 14, "America/Argentina/Salta": 9, "+08:00": 20, "-03:30": 8, "UTC": 12,
	} {
		zone, err := Around(name, summer)
		if err != nil || summer.In(zone).Hour() != hour {
			t.Errorf("%s: zone %v, error %v, want hour %d", name, zone, err, hour)
		}
	}
	for _, name := range []string{"", "Local", "localtime", "posix/Europe/Berlin", "Europe//Berlin",
		"Europe/Berln", "Europe", "../UTC", "8", " 08:00"} {
		if zone, err := Load(name); err == nil {
			t.Errorf("%q is the zone %v", name, zone)
		}
	}
}
