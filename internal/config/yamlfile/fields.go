package yamlfile

import (
	"reflect"
	"strings"
)

// Field is a struct's field that has a key in files.
type Field struct {
	Key         string
	ZeroDefault string // the value that 0 stands for in a file; empty if 0 means 0
	Value       reflect.Value
}

// Fields lists the fields of a struct that have keys in files. The key is the yaml tag, or the name
// in the json tag if there is none. The fields of an embedded struct count as the struct's own.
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
			fields = append(fields, Field{key, f.Tag.Get("usual"), v.Field(i)})
		}
	}
	return fields
}

// find returns the field with a key, or nil.
func find(fields []Field, key string) (found *Field) {
	for i, f := range fields {
		if f.Key == key {
			found = &fields[i]
		}
	}
	return found
}

// Keys lists the keys that a file of this type may have.
func Keys(t reflect.Type) (keys []string) {
	for _, f := range Fields(reflect.Zero(t)) {
		keys = append(keys, f.Key)
	}
	return keys
}
