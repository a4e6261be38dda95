package timezone

import (
	"strings"
	"syscall/js"
	"time"
)

// formats caches the browser's formatters by zone. A page has one thread.
var formats = map[string]js.Value{}

// Around returns the offset that a zone has at the time t.
func Around(name string, t time.Time) (zone *time.Location, err error) {
	if zone = fixed(name); zone != nil {
		return zone, nil
	}
	defer func() {
		if recover() != nil { // the browser has thrown a RangeError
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
	if zone = fixed(offset[:len("+08:00")]); zone == nil { // old offsets have seconds
		return nil, ErrUnknown
	}
	return zone, nil
}
