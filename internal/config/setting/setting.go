// Package setting provides parsers and checks for configuration values, and an error type that
// records which setting is invalid. A caller that knows where the settings came from (a file or
// flags) can then report the line or the flag without parsing the error text.
//
//	return setting.Errorf("fleet.least", " is %d; expected at most %d", n, limit)
//	// fleet: least is 9; expected at most 5
package setting

import (
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"
)

// Error describes an invalid setting.
type Error struct {
	// Path locates the setting in the file. It consists of the nested keys, joined by dots. A list
	// item is identified by its zero-based index.
	Path string
	Name string // start of the error text, which names the setting; may be empty
	Err  error  // rest of the error text
}

func (e *Error) Error() string { return e.Name + e.Err.Error() }
func (e *Error) Unwrap() error { return e.Err }

// Errorf returns an error whose text is the setting's keys followed by the formatted text. The
// format should therefore begin with a space or a colon.
func Errorf(path, format string, args ...any) error {
	return &Error{path, strings.ReplaceAll(path, ".", ": "), fmt.Errorf(format, args...)}
}

// CheckRange returns an error if value is not between low and high, inclusive.
func CheckRange(path string, value, low, high float64) error {
	if value >= low && value <= high {
		return nil
	}
	return Errorf(path, " is %s; expected %s to %s", formatNumber(value), formatNumber(low),
		formatNumber(high))
}

// formatNumber formats integers without an exponent, and other numbers in the shortest exact form.
func formatNumber(x float64) string {
	if x == math.Trunc(x) && math.Abs(x) < 1<<53 {
		return strconv.FormatInt(int64(x), 10)
	}
	return strconv.FormatFloat(x, 'g', -1, 64)
}

// In adds the name of the enclosing section to a setting error. It prepends the name to both the
// error's Path and its text. It returns nil if err is nil.
func In(section string, err error) error {
	if err == nil {
		return nil
	}
	return &Error{section + subPath(err), strings.ReplaceAll(section, ".", ": "),
		fmt.Errorf(": %w", err)}
}

// At prepends the name of the enclosing section to the Path of a setting error. Unlike [In], it
// leaves the error's text unchanged. It returns nil if err is nil.
func At(section string, err error) error {
	if err == nil {
		return nil
	}
	return &Error{section + subPath(err), "", err}
}

// subPath returns the path of the setting within its section, with a leading dot. It returns "" if
// the error is about the whole section.
func subPath(err error) string {
	if e := (*Error)(nil); errors.As(err, &e) {
		return "." + e.Path
	}
	return ""
}
