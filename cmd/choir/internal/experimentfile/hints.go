package experimentfile

import (
	"regexp"
	"strings"
)

var rowsFlag = regexp.MustCompile(`--([a-z-]+) `)

// withSetFlags rewrites the flags of rowsfile.Flags in text as the equivalent --set flags.
func withSetFlags(text string) string {
	return replaceFlags(text, "data.read.", func(key string) string { return "--set " + key + "=" })
}

// WithJobKeys rewrites the flags of rowsfile.Flags in text as the equivalent keys of a job file.
func WithJobKeys(text string) string {
	return replaceFlags(text, "read.", func(key string) string { return key + ": " })
}

func replaceFlags(text, section string, assign func(key string) string) string {
	return rowsFlag.ReplaceAllStringFunc(text, func(flag string) string {
		return assign(section + strings.ReplaceAll(strings.Trim(flag, "- "), "-", "_"))
	})
}
