// Package setting has errors that name the wrong setting in a field. So a caller that knows where
// the settings came from, a file or flags, can point at the line or the flag without parsing the
// error's text.
//
//	return setting.Errorf("fleet.least", " is %d, want at most %d", least, most) // fleet: least is 9, want at most 5
package setting

import (
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"
)

// Error says what is wrong with a setting.
type Error struct {
	// the setting's keys from the top of the file, joined by dots; an item of a list has its number,
	// from 0, as its key
	Path string
	Name string // the beginning of the text, which names the setting; may be empty
	Err  error  // the rest of the text
}

func (e *Error) Error() string { return e.Name + e.Err.Error() }
func (e *Error) Unwrap() error { return e.Err }

// Errorf returns an error whose text is the setting's keys followed by the formatted text, which
// therefore should begin with a space or a colon.
func Errorf(path, format string, args ...any) error {
	return &Error{path, strings.ReplaceAll(path, ".", ": "), fmt.Errorf(format, args...)}
}

// CheckRange is an error if a value is not between low and high.
func CheckRange(path string, value, low, high float64) error {
	if value >= low && value <= high {
		return nil
	}
	return Errorf(path, " is %s, want %s to %s", formatNumber(value), formatNumber(low),
		formatNumber(high))
}

// formatNumber writes whole numbers out, and others as short as they are exact.
func formatNumber(x float64) string {
	if x == math.Trunc(x) && math.Abs(x) < 1<<53 {
		return strconv.FormatInt(int64(x), 10)
	}
	return strconv.FormatFloat(x, 'g', -1, 64)
}

// In adds the section in front of both the path and the text of an error about a setting in that
// section. If err is nil, it returns nil.
func In(section string, err error) error {
	if err == nil {
		return nil
	}
	return &Error{section + subPath(err), strings.ReplaceAll(section, ".", ": "),
		fmt.Errorf(": %w", err)}
}

// At is like In, but leaves the text as it is.
func At(section string, err error) error {
	if err == nil {
		return nil
	}
	return &Error{section + subPath(err), "", err}
}

// subPath returns the path of the setting within its section, with a dot in front, or "" if the
// error is about the whole section.
func subPath(err error) string {
	if e := (*Error)(nil); errors.As(err, &e) {
		return "." + e.Path
	}
	return ""
}
