package experimentfile

import (
	"regexp"
	"strings"
)

var rowsFlag = regexp.MustCompile(`--([a-z-]+) `)

// withSetFlags replaces the flags of rowsfile.Flags in a text by --set flags.
func withSetFlags(text string) string {
	return replaceFlags(text, "data.read.", func(key string) string { return "--set " + key + "=" })
}

// WithJobKeys replaces them by keys of a job's file.
func WithJobKeys(text string) string {
	return replaceFlags(text, "read.", func(key string) string { return key + ": " })
}

func replaceFlags(text, section string, assign func(key string) string) string {
	return rowsFlag.ReplaceAllStringFunc(text, func(flag string) string {
		return assign(section + strings.ReplaceAll(strings.Trim(flag, "- "), "-", "_"))
	})
}
