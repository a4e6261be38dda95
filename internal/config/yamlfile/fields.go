package yamlfile

import (
	"reflect"
	"strings"
)

// Field is a struct field that corresponds to a key in a configuration file.
type Field struct {
	Key         string
	ZeroDefault string // the default that is used if the field is 0; empty if 0 is taken literally
	ZeroValid   bool   // an explicit 0 is stored as setting.Negligible
	ZeroInt     bool   // an explicit 0 is stored as setting.ExplicitZeroInt
	Value       reflect.Value
}

// Fields lists the fields of a struct that correspond to configuration keys. The key comes from the
// yaml tag, or from the json tag if there is no yaml tag. Fields of embedded structs are included.
func Fields(v reflect.Value) (fields []Field) {
	for i := range v.NumField() {
		f := v.Type().Field(i)
		key, tagged := f.Tag.Lookup("yaml")
		if !tagged {
			key, _, _ = strings.Cut(f.Tag.Get("json"), ",")
		}
		switch {
		case key == "" && f.Anonymous:
			fields = append(fields, Fields(v.Field(i))...)
		case key != "" && key != "-":
			zero := f.Tag.Get("zero")
			fields = append(fields,
				Field{key, f.Tag.Get("usual"), zero == "valid", zero == "explicit", v.Field(i)})
		}
	}
	return fields
}

// find returns the field with the given key, or nil if there is none.
func find(fields []Field, key string) (found *Field) {
	for i, f := range fields {
		if f.Key == key {
			found = &fields[i]
		}
	}
	return found
}

// Keys lists the configuration keys of a struct type.
func Keys(t reflect.Type) (keys []string) {
	for _, f := range Fields(reflect.Zero(t)) {
		keys = append(keys, f.Key)
	}
	return keys
}
