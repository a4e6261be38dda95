package report

import (
	"cmp"
	"encoding/json"
	"slices"
	"strings"
)

// value returns a setting of one of the report's setups, or "" if it is unset. Settings omit zeros,
// so value restores a zero if another setup of the same kind, such as one strategy, has the key.
func (r *Report) value(s *Setup, key string) string {
	section := key[:strings.LastIndexByte(key, '.')+1]
	kinds := []string{section + "name", section + "kind", sectionName(key)}
	if s.values[key] == "" && slices.ContainsFunc(r.Setups, func(o *Setup) bool {
		return o.values[key] != "" &&
			!slices.ContainsFunc(kinds, func(k string) bool { return o.values[k] != s.values[k] })
	}) {
		return literalZero(key)
	}
	return s.values[key]
}

// literalZero returns "0" or "false" for a setting whose zero means just that. For other settings,
// such as privacy.epsilon, a zero selects a default or switches a feature off.
func literalZero(key string) string {
	switch key {
	case "fleet.dropout", "fleet.stragglers", "fleet.over_selection", "fleet.speed.spread",
		"fleet.interval", "fleet.bandwidth.spread", "fleet.bandwidth.latency", "fleet.availability.day",
		"fleet.availability.night", "fleet.liars.nodes", "fleet.liars.target", "robust.f", "data.alpha",
		"data.beta", "data.public", "local.optimiser.decay", "evaluation.personal.holdout",
		"evaluation.personal.epochs", "local.clip":
		return "0"
	case "strategy.uniform", "fleet.partial", "local.logit_adjustment", "compression.sparse",
		"data.iid", "data.validate":
		return "false"
	}
	return ""
}

// shown returns a setting's value for a label. An external strategy is named after its command. A
// command starts at its Python script, unless the setups differ in the words before that.
func (r *Report) shown(s *Setup, key string) string {
	if key == "strategy.name" {
		return cmp.Or(r.shown(s, "strategy.command"), s.values[key])
	}
	var words []string
	if !strings.HasSuffix(key, ".command") || json.Unmarshal([]byte(s.values[key]), &words) != nil {
		return r.value(s, key)
	}
	script := slices.IndexFunc(words, func(w string) bool { return strings.Contains(w+"@", ".py@") })
	if script > 0 && !slices.ContainsFunc(r.Setups, func(o *Setup) bool {
		return o.values[key] != "" &&
			!strings.HasPrefix(o.values[key], `["`+strings.Join(words[:script], `","`)+`"`)
	}) {
		words = words[script:]
	}
	return strings.Join(words, " ")
}

// sectionName returns the ".name" key of a setting's top-level section, such as strategy.name.
func sectionName(key string) string {
	section, _, _ := strings.Cut(key, ".")
	return section + ".name"
}

// labelKeys returns the settings that vary within an experiment. It omits a strategy's imported
// modules and directory if all setups that have them agree.
func labelKeys(group []*Setup) (keys []string) {
	for _, key := range varyingKeys(group) {
		set := slices.DeleteFunc(slices.Clone(group), func(s *Setup) bool { return s.values[key] == "" })
		isCode := key == "strategy.dir" ||
			strings.HasPrefix(key, "strategy.") && strings.HasPrefix(set[0].values[key], "@")
		if key == "strategy.command" {
			key = "strategy.name"
		}
		if !slices.Contains(keys, key) && (!isCode || slices.Contains(varyingKeys(set), key)) {
			keys = append(keys, key)
		}
	}
	return namesFirst(keys)
}
