package setting

import (
	"encoding/json"
	"maps"
	"regexp"
	"slices"
)

// Limits on free-form settings, which choir passes to another program without interpreting them.
const (
	maxFreeformKeys  = 64
	maxFreeformBytes = 4096
)

var freeformKeyPattern = regexp.MustCompile(`^[A-Za-z0-9_.-]{1,64}$`)

// CheckFreeform validates settings that are passed to another program. They must be a small map of
// strings, numbers and booleans.
func CheckFreeform(key string, values map[string]any) error {
	for _, name := range slices.Sorted(maps.Keys(values)) {
		if !freeformKeyPattern.MatchString(name) {
			return Errorf(key, " contains the name %.70q; expected 1 to 64 letters, digits, '.', "+
				"'_' and '-'", name)
		}
		switch values[name].(type) {
		case string, bool, float64, int:
		default:
			return Errorf(key+"."+name, ": expected a string, a number, true or false")
		}
	}
	b, err := json.Marshal(values)
	if err != nil {
		return Errorf(key, ": %w", err)
	}
	if len(values) > maxFreeformKeys || len(b) > maxFreeformBytes {
		return Errorf(key, " has %d values that total %d bytes; the limits are %d values and %d bytes; "+
			"put larger settings in a file that the trainer reads",
			len(values), len(b), maxFreeformKeys, maxFreeformBytes)
	}
	return nil
}
