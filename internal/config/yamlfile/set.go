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
// zero-based indexes for list items. VALUE is YAML, and null resets a field to its zero value or
// removes a key from a map. `from` is the name of the flag that supplied the assignment, for use in
// error messages.
func Set(from, assignment string, into any) error {
	path, text, ok := strings.Cut(assignment, "=")
	if path = strings.TrimSpace(path); !ok || path == "" {
		return usererr.Usage(fmt.Sprintf("%s %.60q: expected path=value", from, assignment),
			"for example, local.learning_rate=0.05")
	}
	root := Field{Value: reflect.ValueOf(into).Elem()}
	return change{from, path, text}.apply(root, strings.Split(path, "."))
}

// change is a parsed assignment. `from` is the flag that supplied it.
type change struct{ from, path, text string }

func (c change) isNull() bool { return strings.TrimSpace(c.text) == "null" }

// decode stores the assignment's value in a field.
func (c change) decode(field Field) error {
	from, path, text, v := c.from, c.path, c.text, field.Value
	if c.isNull() {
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
		w.checkZero(path, doc.Content[0], field)); err != nil {
		hint := ""
		if v.Kind() == reflect.Struct && doc.Content[0].Tag == "!!str" {
			if f := cmp.Or(find(Fields(v), "kind"), find(Fields(v), "name")); f != nil {
				hint = fmt.Sprintf("write %s %s.%s=%.60s", from, path, f.Key, text)
			}
		}
		return usererr.Usage(from+" "+err.Error(), hint)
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

// apply follows the remaining keys of the path from a field, and changes the value at its end.
func (c change) apply(field Field, keys []string) error {
	if len(keys) == 0 {
		return c.decode(field)
	}
	v, key, prefix := field.Value, keys[0], c.from+" "+c.path
	at := strings.TrimSuffix(strings.TrimSuffix(c.path, strings.Join(keys, ".")), ".")
	switch v.Kind() {
	case reflect.Struct:
		f := find(Fields(v), key)
		if f == nil {
			return usererr.Usage(fmt.Sprintf("%s: %v", prefix, &UnknownKey{key, at}),
				suggestKey(key, Fields(v)))
		}
		return c.apply(*f, keys[1:])
	case reflect.Slice:
		i, err := strconv.Atoi(key)
		if err != nil || i < 0 || i >= v.Len() {
			return usererr.Usage(fmt.Sprintf("%s: %s has %d items; expected the index of an item, "+
				"starting at 0", prefix, at, v.Len()), "")
		}
		return c.apply(Field{Value: v.Index(i)}, keys[1:])
	case reflect.Map:
		return c.applyInMap(v, keys)
	}
	return usererr.Usage(fmt.Sprintf("%s: %s is not a section, so it has no key %q", prefix, at, key),
		"")
}

// applyInMap adds, changes or removes one entry of the map v.
func (c change) applyInMap(v reflect.Value, keys []string) error {
	item := reflect.New(v.Type().Elem()).Elem()
	if item.Kind() != reflect.Struct {
		keys = []string{strings.Join(keys, ".")} // the name of a free-form setting may contain dots
	}
	key := reflect.ValueOf(keys[0])
	if old := v.MapIndex(key); old.IsValid() {
		item.Set(old)
	}
	if err := c.apply(Field{Value: item}, keys[1:]); err != nil {
		return err
	}
	if v.IsNil() {
		v.Set(reflect.MakeMap(v.Type()))
	}
	if len(keys) == 1 && c.isNull() {
		item = reflect.Value{} // makes SetMapIndex delete the key
	}
	v.SetMapIndex(key, item)
	if v.Len() == 0 {
		v.SetZero()
	}
	return nil
}
