// Package timezone finds time zones by their names or offsets. A program that imports it has all
// zones, also in a container, on Windows or on a phone. In a web page it asks the browser instead,
// which saves a twentieth of the download.
package timezone

import (
	"errors"
	"strings"
	"sync"
	"time"
)

// ErrUnknown says what a zone looks like.
var ErrUnknown = errors.New("want a name such as Asia/Shanghai, or an offset such as +08:00")

// loaded caches zones by name, because loading one reads a file.
var loaded sync.Map

// Load returns the zone with a name such as Europe/Berlin, or with an offset such as +08:00. It
// refuses names that mean something else on each machine, such as Local.
func Load(name string) (*time.Location, error) {
	if zone, ok := loaded.Load(name); ok {
		return zone.(*time.Location), nil
	}
	zone := fixed(name)
	if zone == nil && portable(name) {
		zone, _ = time.LoadLocation(name) // nil if it is unknown
	}
	if zone == nil {
		return nil, ErrUnknown
	}
	loaded.Store(name, zone)
	return zone, nil
}

// fixed returns the zone of an offset, and nil for any other text.
func fixed(name string) *time.Location {
	t, err := time.Parse("Z07:00", name)
	if err != nil {
		return nil
	}
	_, offset := t.Zone()
	return time.FixedZone(name, offset)
}

// portable reports whether a name has the form of those in the IANA database. A machine's zone
// files have more, such as localtime and posix/Europe/Berlin.
func portable(name string) bool {
	for part := range strings.SplitSeq(name, "/") {
		if part == "" || part[0] < 'A' || part[0] > 'Z' {
			return false
		}
	}
	return name != "Local"
}

// IsUTC reports whether a name is one of UTC. Such a zone says how times are written, and not where
// anybody is.
func IsUTC(name string) bool {
	switch strings.TrimPrefix(name, "Etc/") {
	case "UTC", "GMT", "Z", "+00:00", "-00:00":
		return true
	}
	return false
}
