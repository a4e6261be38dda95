//go:build !windows

package power

import (
	"os"
	"path/filepath"
	"testing"
)

func TestOnBattery(t *testing.T) {
	for name, c := range map[string]struct {
		supplies map[string]map[string]string
		want     bool
	}{
		"nothing there": {nil, false},
		"mains only": {map[string]map[string]string{"AC": {"type": "Mains", "online": "1"}},
			false},
		"laptop on mains": {map[string]map[string]string{"AC": {"type": "Mains", "online": "1"},
			"BAT0": {"type": "Battery", "status": "Charging"}}, false},
		"laptop on battery": {map[string]map[string]string{"AC": {"type": "Mains", "online": "0"},
			"BAT0": {"type": "Battery", "status": "Discharging"}}, true},
		"battery alone": {map[string]map[string]string{"BAT0": {"type": "Battery",
			"status": "Discharging"}}, true},
		"full on usb": {map[string]map[string]string{"usb": {"type": "USB", "online": "1"},
			"BAT0": {"type": "Battery", "status": "Full"}}, false},
		"mouse's own battery": {map[string]map[string]string{"hid": {"type": "Battery",
			"status": "Discharging", "scope": "Device"}}, false},
	} {
		dir := t.TempDir()
		for supply, files := range c.supplies {
			if err := os.MkdirAll(filepath.Join(dir, supply), 0o700); err != nil {
				t.Fatal(err)
			}
			for file, text := range files {
				err := os.WriteFile(filepath.Join(dir, supply, file), []byte(text+"\n"), 0o600)
				if err != nil {
					t.Fatal(err)
				}
			}
		}
		if got, err := onBattery(dir); got != c.want || err != nil {
			t.Errorf("%s: %v, %v", name, got, err)
		}
	}
}

func TestSystemThatCannotTell(t *testing.T) {
	if got, err := onBattery(filepath.Join(t.TempDir(), "none")); got || err == nil {
		t.Errorf("%v, %v; want an error", got, err)
	}
}
