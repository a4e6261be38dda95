package report

import (
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// shown returns a setting's value for a label. An external strategy is named after its script.
func (s *Setup) shown(key string) string {
	if key == "strategy.name" {
		command := s.Runs[0].Experiment.Strategy.Command
		i := slices.IndexFunc(command, func(word string) bool { return filepath.Ext(word) == ".py" })
		if i >= 0 {
			return filepath.Base(command[i])
		}
	}
	return s.values[key]
}

// opaqueValue matches a value that contains an input's digest or an absolute path.
var opaqueValue = regexp.MustCompile(`@([0-9a-f]{8}|unverified)|(^|["=])(/|[A-Z]:\\)`)

// isOpaque reports whether a setting is a command, a digest or a path, and so makes a poor label.
func isOpaque(group []*Setup, key string) bool {
	return strings.HasSuffix(key, ".command") || strings.HasSuffix(key, ".dir") ||
		slices.ContainsFunc(group, func(s *Setup) bool { return opaqueValue.MatchString(s.values[key]) })
}

// implied reports whether setups that agree in the keys `by` also agree in key.
func implied(group []*Setup, key string, by ...string) bool {
	seen := map[string]string{}
	for _, s := range group {
		var id strings.Builder
		for _, k := range by {
			id.WriteString(s.shown(k) + "\n")
		}
		if v, ok := seen[id.String()]; ok && v != s.shown(key) {
			return false
		}
		seen[id.String()] = s.shown(key)
	}
	return true
}

// sectionName returns the ".name" key of a setting's top-level section, such as strategy.name.
func sectionName(key string) string {
	section, _, _ := strings.Cut(key, ".")
	return section + ".name"
}

// labelKeys returns the settings that vary within an experiment. It omits opaque settings that
// follow from their section's name, such as the command of an external strategy.
func labelKeys(group []*Setup) []string {
	keys := varyingKeys(group)
	if !implied(group, "strategy.name") && !slices.Contains(keys, "strategy.name") {
		keys = append(keys, "strategy.name")
	}
	return slices.DeleteFunc(namesFirst(keys), func(key string) bool {
		return key != sectionName(key) && isOpaque(group, key) && implied(group, key, sectionName(key))
	})
}

// tableKeys is like labelKeys, but keeps an opaque setting only if two setups differ in no other.
func tableKeys(group []*Setup) []string {
	keys := labelKeys(group)
	for i := len(keys) - 1; i >= 0; i-- {
		others := slices.Concat(keys[:i], keys[i+1:])
		if isOpaque(group, keys[i]) && implied(group, keys[i], others...) {
			keys = others
		}
	}
	return keys
}
