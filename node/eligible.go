package node

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"
)

// hours is the part of the day in which a node trains, from the first hour up to but excluding the
// second. It may span midnight. The zero value is the whole day.
type hours struct{ from, to int }

// parseHours parses a range such as "22-6". An empty text is the whole day.
func parseHours(text string) (hours, error) {
	if text == "" {
		return hours{}, nil
	}
	var h hours
	var rest string
	n, _ := fmt.Sscanf(text+" ", "%d-%d%s", &h.from, &h.to, &rest)
	if n != 2 || h.from < 0 || h.from > 23 || h.to < 0 || h.to > 24 || h.from == h.to ||
		strings.ContainsAny(text, "+ ") {
		return hours{}, errors.New(`want two different hours of the day such as "22-6"`)
	}
	return h, nil
}

// contains reports whether a time is within the hours.
func (h hours) contains(t time.Time) bool {
	if h == (hours{}) {
		return true
	}
	if h.from < h.to {
		return t.Hour() >= h.from && t.Hour() < h.to
	}
	return t.Hour() >= h.from || t.Hour() < h.to
}

// powerSupplies is where Linux describes the machine's power supplies.
const powerSupplies = "/sys/class/power_supply"

// onBattery reports whether the machine runs on battery: a battery is discharging, and no mains
// supply is online. A machine without this information counts as on mains power.
func onBattery(dir string) bool {
	entries, _ := os.ReadDir(dir)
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
	return discharging && !online
}

// rests explains why the node takes no tasks now. It returns an empty string if it does.
func (n *Node) rests() string {
	if fork := n.witness.Fork(); fork != "" { // a task does not show which history approved it
		return fork
	}
	if h, _ := parseHours(n.cfg.Hours); !h.contains(n.deps.Now().Local()) {
		return fmt.Sprintf("it is outside this node's hours, %s", n.cfg.Hours)
	}
	if n.cfg.OnlyOnPower && onBattery(powerSupplies) {
		return "the machine runs on battery"
	}
	return ""
}
