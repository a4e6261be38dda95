// Package timezone loads time zones by name or UTC offset. It embeds the time zone database, so all
// zones are available even in a container, on Windows or on a phone. In a browser it uses the
// browser's time zone data instead, and likewise in Node.js. time.LoadLocation tries to open files
// first, which blocks a call from JavaScript if the global fs is Node's asynchronous file system.
package timezone

import (
	"errors"
	"strings"
	"sync"
	"time"
)

// ErrUnknown is returned for an unrecognised time zone. Its message describes the accepted formats.
var ErrUnknown = errors.New("expected a name such as Asia/Shanghai, or an offset such as +08:00")

// loaded caches zones by name, because loading one reads a file.
var loaded sync.Map

// Load returns the time zone for a name such as Europe/Berlin or an offset such as +08:00. It
// rejects machine-dependent names, such as Local.
func Load(name string) (*time.Location, error) {
	if zone, ok := loaded.Load(name); ok {
		return zone.(*time.Location), nil
	}
	zone := fixed(name)
	if zone == nil && portable(name) {
		zone, _ = time.LoadLocation(name) // returns nil for an unknown name
	}
	if zone == nil {
		return nil, ErrUnknown
	}
	loaded.Store(name, zone)
	return zone, nil
}

// fixed returns a fixed zone if name is a UTC offset, and nil otherwise.
func fixed(name string) *time.Location {
	t, err := time.Parse("Z07:00", name)
	if err != nil {
		return nil
	}
	_, offset := t.Zone()
	return time.FixedZone(name, offset)
}

// portable reports whether name looks like an IANA time zone name. This excludes extra names found
// among a machine's zone files, such as localtime and posix/Europe/Berlin.
func portable(name string) bool {
	for part := range strings.SplitSeq(name, "/") {
		if part == "" || part[0] < 'A' || part[0] > 'Z' {
			return false
		}
	}
	return name != "Local"
}

// IsUTC reports whether name is one of the names for UTC. Callers need this because times recorded
// in UTC do not reveal the local time zone of the events.
func IsUTC(name string) bool {
	switch strings.TrimPrefix(name, "Etc/") {
	case "UTC", "GMT", "Z", "+00:00", "-00:00":
		return true
	}
	return false
}
