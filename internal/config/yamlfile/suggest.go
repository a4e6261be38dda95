package yamlfile

import (
	"fmt"
	"reflect"
	"slices"
	"strings"

	"choir.example/internal/usererr"
)

// suggestKey is the hint for a key that is not among the fields: the sections that have it, or a
// similar key. If the fields have its plural, as seeds for seed, it names that and no section.
func suggestKey(key string, fields []Field) string {
	var known, sections []string
	for _, f := range fields {
		known = append(known, f.Key)
		t := f.Value.Type()
		if t.Kind() == reflect.Pointer {
			t = t.Elem()
		}
		if t.Kind() == reflect.Struct && slices.Contains(Keys(t), key) {
			sections = append(sections, f.Key)
		}
	}
	if len(sections) == 0 || slices.Contains(known, key+"s") {
		return usererr.Suggest(key, known)
	}
	return fmt.Sprintf("%s is a key of the section %s", key, strings.Join(sections, " or "))
}
