//go:build !windows

package power

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// OnBattery reports whether the machine runs on battery. The error says why that cannot be known.
func OnBattery() (bool, error) { return onBattery("/sys/class/power_supply") }

// onBattery reports whether the machine runs on battery: a battery is discharging, and no mains
// supply is online. A machine that lists no supplies counts as on mains power.
func onBattery(dir string) (bool, error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return false, fmt.Errorf("this system does not describe its power supplies: %w", err)
	}
	online, discharging := false, false
	for _, e := range entries {
		read := func(file string) string {
			b, _ := os.ReadFile(filepath.Join(dir, e.Name(), file))
			return strings.TrimSpace(string(b))
		}
		if read("scope") == "Device" { // the battery of a mouse or similar
			continue
		}
		switch read("type") {
		case "Mains", "USB":
			online = online || read("online") == "1"
		case "Battery":
			discharging = discharging || read("status") == "Discharging"
		}
	}
	return discharging && !online, nil
}
