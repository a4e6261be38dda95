//go:build !windows

package power

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// OnBattery reports whether the machine is running on battery. It returns an error if the power
// source cannot be determined.
func OnBattery() (bool, error) { return onBattery("/sys/class/power_supply") }

// onBattery reads the power supplies listed in dir, and reports whether a battery is discharging
// while no mains supply is online. A machine that lists no supplies is assumed to be on mains
// power.
func onBattery(dir string) (bool, error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return false, fmt.Errorf("cannot read the power supply status on this system: %w", err)
	}
	online, discharging := false, false
	for _, e := range entries {
		read := func(file string) string {
			b, _ := os.ReadFile(filepath.Join(dir, e.Name(), file))
			return strings.TrimSpace(string(b))
		}
		// Skip the batteries of peripherals, such as a mouse, because they do not power the
		// machine.
		if read("scope") == "Device" {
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
