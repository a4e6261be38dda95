package yamlfile

import (
	"fmt"
	"reflect"
	"slices"
	"strings"

	"choir.example/internal/usererr"
)

// suggestKey returns the hint for an unknown key. If the key is valid in other sections, the hint
// names them. Otherwise it suggests a similar key. If the key's plural is valid in the current
// section (seeds for seed), the hint prefers the plural to another section.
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
	return fmt.Sprintf("%s belongs in the section %s", key, strings.Join(sections, " or "))
}
