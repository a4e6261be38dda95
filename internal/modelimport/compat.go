// Package modelimport contains helpers shared by the readers of third-party model files. KindOf
// detects XGBoost and LightGBM files. UnknownKeys, VersionWarnings and UnmatchedCategories produce
// warnings about unknown keys, untested versions and categories that differ between the model and
// the schema.
//
// The warnings matter because readers ignore keys that they do not recognise, so an imported model
// could give different predictions without any error.
package modelimport

import (
	"fmt"
	"slices"
	"strings"
)

// maxKeys is the maximum number of keys listed in a warning.
const maxKeys = 8

// UnknownKeys collects the keys in a file that its reader does not recognise. The zero value is an
// empty collection.
type UnknownKeys struct {
	names []string
	more  bool
}

// Add records an unknown key. Duplicates are ignored.
func (k *UnknownKeys) Add(name string) {
	switch {
	case slices.Contains(k.names, name):
	case len(k.names) < maxKeys:
		k.names = append(k.names, name)
	default:
		k.more = true
	}
}

// Warnings returns a single warning that lists the unknown keys, or nil if there are none. `kind`
// is the word that the warning uses for the keys, such as "attributes".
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

// VersionWarnings returns the warning for a file whose version is outside the tested range. The
// version is quoted and truncated, because it may come from an untrusted file.
func VersionWarnings(format, version, tested string) string {
	return fmt.Sprintf("%s %.30q is untested (tested: %s)", format, version, tested)
}
