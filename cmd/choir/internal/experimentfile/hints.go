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

// replaceFlags rewrites each flag in text as an assignment to the key of the same name in section.
func replaceFlags(text, section string, assign func(key string) string) string {
	text = strings.ReplaceAll(text, "--as-is", "--as-is true") // the only flag without a value
	return rowsFlag.ReplaceAllStringFunc(text, func(flag string) string {
		return assign(section + strings.ReplaceAll(strings.Trim(flag, "- "), "-", "_"))
	})
}
