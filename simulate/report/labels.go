package report

import (
	"cmp"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"choir.example/simulate"
)

// value returns a setting of one of the report's setups, or "" if it is unset. Settings omit zeros,
// so value restores a zero if another setup of the same kind, such as one strategy, has the key.
func (r *Report) value(s *Setup, key string) string {
	section := key[:strings.LastIndexByte(key, '.')+1]
	kinds := []string{section + "name", section + "kind", section + "mechanism", sectionName(key)}
	if s.values[key] == "" && slices.ContainsFunc(r.Setups, func(o *Setup) bool {
		return o.values[key] != "" &&
			!slices.ContainsFunc(kinds, func(k string) bool { return o.values[k] != s.values[k] })
	}) {
		return literalZero(reflect.TypeFor[simulate.Experiment](), key)
	}
	return s.values[key]
}

// literalZero returns "0" or "false" for a setting whose zero does not select a default.
func literalZero(section reflect.Type, key string) string {
	name, rest, _ := strings.Cut(key, ".")
	for _, f := range reflect.VisibleFields(section) {
		tag, _, _ := strings.Cut(f.Tag.Get("json"), ",")
		switch zero := reflect.Zero(f.Type); {
		case tag != name:
		case zero.Kind() == reflect.Struct:
			return literalZero(f.Type, rest)
		case f.Tag.Get("usual") != "":
		case zero.CanInt() || zero.CanUint() || zero.CanFloat() || zero.Kind() == reflect.Bool:
			return fmt.Sprint(zero)
		}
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
