package setting

import (
	"encoding/json"
	"maps"
	"regexp"
	"slices"
)

// Limits of settings that choir only passes on.
const (
	maxFreeformKeys  = 64
	maxFreeformBytes = 4096
)

var freeformKeyPattern = regexp.MustCompile(`^[A-Za-z0-9_.-]{1,64}$`)

// CheckFreeform checks settings that another program reads: a few texts, numbers and booleans by
// name.
func CheckFreeform(key string, values map[string]any) error {
	for _, name := range slices.Sorted(maps.Keys(values)) {
		if !freeformKeyPattern.MatchString(name) {
			return Errorf(key, " has the name %.70q, want 1 to 64 letters, digits, '.', '_' and '-'", name)
		}
		switch values[name].(type) {
		case string, bool, float64, int:
		default:
			return Errorf(key+"."+name, ": want a text, a number, true or false")
		}
	}
	b, err := json.Marshal(values)
	if err != nil {
		return Errorf(key, ": %w", err)
	}
	if len(values) > maxFreeformKeys || len(b) > maxFreeformBytes {
		return Errorf(key, " has %d values in %d bytes, want at most %d in %d; keep more in a file of "+
			"the trainer", len(values), len(b), maxFreeformKeys, maxFreeformBytes)
	}
	return nil
}
