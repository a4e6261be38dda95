package timezone

import (
	"strings"
	"syscall/js"
	"time"
)

// formats caches the browser's date formatters by zone name. It needs no lock, because a web page
// is single-threaded.
var formats = map[string]js.Value{}

// Around returns a fixed zone with the UTC offset that the named zone has at time t. It uses the
// browser's time zone data.
func Around(name string, t time.Time) (zone *time.Location, err error) {
	if zone = fixed(name); zone != nil {
		return zone, nil
	}
	defer func() {
		// The browser throws a RangeError for an unknown time zone, and syscall/js turns it into a
		// panic.
		if recover() != nil {
			err = ErrUnknown
		}
	}()
	format, known := formats[name]
	if !known {
		format = js.Global().Get("Intl").Get("DateTimeFormat").New("en-US",
			map[string]any{"timeZone": name, "timeZoneName": "longOffset"})
		formats[name] = format
	}
	_, offset, _ := strings.Cut(format.Call("format", t.UnixMilli()).String(), "GMT")
	if offset == "" {
		return time.UTC, nil
	}
	if zone = fixed(offset[:len("+08:00")]); zone == nil { // drop the seconds of historical offsets
		return nil, ErrUnknown
	}
	return zone, nil
}
