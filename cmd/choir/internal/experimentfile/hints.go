package experimentfile

import (
	"regexp"
	"strings"
)

var rowsFlag = regexp.MustCompile(`--([a-z-]+) `)

// withSetFlags adapts a message for choir simulate. It replaces each format option flag in the
// text, such as --separator, with the equivalent --set flag, such as --set data.read.separator=.
func withSetFlags(text string) string {
	return replaceFlags(text, "data.read.", func(key string) string { return "--set " + key + "=" })
}

// WithJobKeys adapts a message for users of job files. It replaces each format option flag in the
// text, such as --separator, with the equivalent key, such as read.separator.
func WithJobKeys(text string) string {
	return replaceFlags(text, "read.", func(key string) string { return key + ": " })
}

// replaceFlags replaces each command-line flag in a message with the equivalent configuration key
// in the given section. The `assign` callback receives the key and returns the replacement text,
// such as the key followed by a colon.
func replaceFlags(text, section string, assign func(key string) string) string {
	// The flag --as-is takes no value, but the equivalent configuration key needs one, so add the
	// value "true".
	text = strings.ReplaceAll(text, "--as-is", "--as-is true")
	return rowsFlag.ReplaceAllStringFunc(text, func(flag string) string {
		return assign(section + strings.ReplaceAll(strings.Trim(flag, "- "), "-", "_"))
	})
}
