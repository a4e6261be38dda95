// Package untested words the warnings about a model file of another program that has unknown keys,
// or a version that choir was not tested with. A reader skips what it does not know, so such a file
// may give other predictions without any error.
package untested

import (
	"fmt"
	"slices"
	"strings"
)

// maxKeys is the number of keys that a warning names.
const maxKeys = 8

// Keys collects the unknown keys of a file. The zero value has none.
type Keys struct {
	names []string
	more  bool
}

// Add notes a key, once.
func (k *Keys) Add(name string) {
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
func (k *Keys) Warnings(kind string) []string {
	if k.names == nil {
		return nil
	}
	list := strings.Trim(fmt.Sprintf("%.100q", slices.Sorted(slices.Values(k.names))), "[]")
	if k.more {
		list += " and more"
	}
	return []string{fmt.Sprintf("unknown %s are ignored: %s", kind, list)}
}

// Version returns the warning for a version, which may come from the file, outside the tested ones.
func Version(format, version, tested string) string {
	return fmt.Sprintf("%s %.30q is untested (tested: %s)", format, version, tested)
}
