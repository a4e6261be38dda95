package experimentfile

import (
	"fmt"
	"slices"
	"strings"

	"choir.example/internal/config/yamlfile"
	"choir.example/internal/usererr"
	"choir.example/simulate"
)

// ExternalStrategy is the name of the strategy that a user's program implements.
const ExternalStrategy = "external"

// NeedsExternalStrategy reports whether the override sets a key that built-in strategies reject.
func (c Override) NeedsExternalStrategy() bool {
	rest, ok := strings.CutPrefix(c.key(), "strategy.")
	key, _, _ := strings.Cut(rest, ".")
	return ok && !c.removes() && (key == "command" || key == "dir" || key == "settings")
}

func (c Override) removes() bool {
	_, value, _ := strings.Cut(c.Text, "=")
	return strings.TrimSpace(value) == "null"
}

// checkNoneLost returns an error if an override replaces a whole map of free-form settings, and so
// discards a setting of an earlier override.
func (e *Source) checkNoneLost() error {
	var x simulate.Experiment
	for _, c := range e.Overrides {
		before := freeformKeys(&x)
		_ = yamlfile.Set(c.Flag, c.Text, &x) // Source.Read reports invalid overrides
		after := freeformKeys(&x)
		for _, key := range before {
			if !slices.Contains(after, key) && !c.removes() {
				return usererr.Usage(fmt.Sprintf("%s discards %s, which another flag sets", c, key),
					fmt.Sprintf("set each key with its own flag, as in %s %s=VALUE", c.Flag, key))
			}
		}
	}
	return nil
}

// freeformKeys returns the sorted paths of the settings that an experiment passes to its programs.
func freeformKeys(x *simulate.Experiment) (keys []string) {
	for prefix, settings := range map[string]map[string]any{"settings.": x.Settings,
		"trainer.settings.": x.Trainer.Settings, "strategy.settings.": x.Strategy.Settings} {
		for name := range settings {
			keys = append(keys, prefix+name)
		}
	}
	slices.Sort(keys)
	return keys
}
