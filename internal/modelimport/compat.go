// Package modelimport has what the readers of other programs' model files share: the detection of
// XGBoost and LightGBM files, and warnings about unknown keys, untested versions and unmatched
// categories. A reader skips what it does not know, so such a file may give different predictions
// without any error.
package modelimport

import (
	"fmt"
	"slices"
	"strings"
)

// maxKeys is the number of keys that a warning names.
const maxKeys = 8

// UnknownKeys collects the unknown keys of a file. The zero value has none.
type UnknownKeys struct {
	names []string
	more  bool
}

// Add notes a key, once.
func (k *UnknownKeys) Add(name string) {
	switch {
	case slices.Contains(k.names, name):
	case len(k.names) < maxKeys:
		k.names = append(k.names, name)
	default:
		k.more = true
	}
}

// Warnings returns one warning if there are keys. kind is the format's word for them, such as
// "attributes".
func (k *UnknownKeys) Warnings(kind string) []string {
	if k.names == nil {
		return nil
	}
	list := strings.Trim(fmt.Sprintf("%.100q", slices.Sorted(slices.Values(k.names))), "[]")
	if k.more {
		list += " and more"
	}
	return []string{fmt.Sprintf("unknown %s are ignored: %s", kind, list)}
}

// VersionWarnings returns the warning for a version, which may come from the file, outside the
// tested ones.
func VersionWarnings(format, version, tested string) string {
	return fmt.Sprintf("%s %.30q is untested (tested: %s)", format, version, tested)
}
