package validate

import (
	"fmt"
	"slices"
)

// Summary returns a file's warnings for a report. It counts the skipped rows without quoting them.
func Summary(path string, s Skipped) (texts []string) {
	if s.Rows > 0 {
		texts = append(texts, fmt.Sprintf("%s: bad rows skipped: %d", path, s.Rows))
	}
	if s.OneLabel != "" {
		texts = append(texts, s.OneLabel)
	}
	return slices.Concat(texts, s.Warnings, s.SeparatorWarnings)
}
