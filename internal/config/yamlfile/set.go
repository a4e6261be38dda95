package yamlfile

import (
	"cmp"
	"fmt"
	"reflect"
	"strconv"
	"strings"

	"choir.example/internal/usererr"
	"go.yaml.in/yaml/v4"
)

// Set applies an assignment PATH=VALUE to a struct. PATH is the dotted name of a setting, with
// zero-based indexes for list items. VALUE is YAML, and null resets the field to its zero value.
// `from` is the name of the flag that supplied the assignment, for use in error messages.
func Set(from, assignment string, into any) error {
	path, text, ok := strings.Cut(assignment, "=")
	if path = strings.TrimSpace(path); !ok || path == "" {
		return usererr.Usage(fmt.Sprintf("%s %.60q: expected path=value", from, assignment),
			"for example, local.learning_rate=0.05")
	}
	v, zeroDefault, err := valueAt(reflect.ValueOf(into).Elem(), path)
	if err != nil {
		return usererr.Usage(from+" "+err.Text, err.Hint)
	}
	if strings.TrimSpace(text) == "null" {
		v.SetZero()
		return nil
	}
	var doc yaml.Node
	// For a string field, use the text as it is instead of parsing it as YAML. The shell has
	// already removed any quotes that would mark it as a string.
	if v.Kind() == reflect.String {
		doc.Content = []*yaml.Node{{Kind: yaml.ScalarNode, Tag: "!!str", Value: text}}
	} else if strings.ContainsAny(text, "\n\r") {
		return usererr.Usage(fmt.Sprintf("%s %s: the value has more than one line", from, path), "")
	} else if err := yaml.Unmarshal([]byte(text), &doc); err != nil {
		return usererr.Usage(fmt.Sprintf("%s %s: %v", from, path, syntaxError("", err)), "")
	}
	if len(doc.Content) != 1 {
		return usererr.Usage(fmt.Sprintf("%s %s: the value is missing",
			from, path), "write "+path+"=VALUE")
	}
	w := decoder{lines: map[string]int{}}
	if err := cmp.Or(w.value(path, doc.Content[0], v),
		w.checkZero(path, doc.Content[0], v, zeroDefault)); err != nil {
		return usererr.Usage(from+" "+err.Error(), "")
	}
	return nil
}

// CheckZeros returns an error if a PATH=VALUE assignment would be silently ignored. Some
// configuration sections use their defaults if all of their values are zero, so setting such a
// section to zeros has no effect. Call CheckZeros after applying all assignments, because a later
// assignment may set a non-zero value in the same section.
func CheckZeros(from, assignment string, of any) error {
	path, _, _ := strings.Cut(assignment, "=")
	v, at := reflect.ValueOf(of).Elem(), ""
	for key := range strings.SplitSeq(strings.TrimSpace(path), ".") {
		if v.Kind() != reflect.Struct {
			return nil
		}
		f := find(Fields(v), key)
		at = joinKeys(at, key)
		if f.ZeroDefault != "" && f.Value.Kind() == reflect.Struct && f.Value.IsZero() {
			return usererr.Usage(fmt.Sprintf("%s %s: %s", from, at, zeroError(f.ZeroDefault)), "")
		}
		v = f.Value
	}
	return nil
}

// valueAt returns the value with the given dotted name. It also returns the default that is used if
// the value is zero (see Field.ZeroDefault).
func valueAt(
	v reflect.Value, path string,
) (_ reflect.Value, zeroDefault string, _ *usererr.UsageError) {
	at := ""
	for key := range strings.SplitSeq(path, ".") {
		switch v.Kind() {
		case reflect.Struct:
			f := find(Fields(v), key)
			if f == nil {
				return v, "", usererr.Usage(fmt.Sprintf("%s: %v", path, &UnknownKey{key, at}),
					suggestKey(key, Fields(v)))
			}
			v, zeroDefault = f.Value, f.ZeroDefault
		case reflect.Slice:
			i, err := strconv.Atoi(key)
			if err != nil || i < 0 || i >= v.Len() {
				return v, "", usererr.Usage(fmt.Sprintf("%s: %s has %d items; expected the index of an item, "+
					"starting at 0",
					path, at, v.Len()), "")
			}
			v, zeroDefault = v.Index(i), ""
		default:
			return v, "", usererr.Usage(fmt.Sprintf("%s: %s is not a section, so it has no key %q",
				path, at, key),
				"")
		}
		at = joinKeys(at, key)
	}
	return v, zeroDefault, nil
}
