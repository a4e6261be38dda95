package yamlfile

import (
	"fmt"
	"reflect"
	"slices"
	"strings"

	"choir.example/internal/usererr"
)

// suggestKey returns the hint for an unknown YAML key. If the key belongs in a nested section, the
// hint names that section. Otherwise the hint suggests a similar key. A missing final "s" ("seed"
// for "seeds") is treated as a misspelling even if a nested section has the key.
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
