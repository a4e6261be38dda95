package jobfile

import (
	"iter"
	"maps"
	"reflect"
	"slices"
	"strings"

	"choir.example/internal/config/yamlfile"
	"choir.example/internal/job"
)

// fields yields each key of a job file that is not a section, such as "local.epochs", with its
// field in d.
func fields(d *job.Description) iter.Seq2[string, reflect.Value] {
	return func(yield func(string, reflect.Value) bool) {
		yieldFields("", reflect.ValueOf(d).Elem(), yield)
	}
}

func yieldFields(
	prefix string, section reflect.Value, yield func(string, reflect.Value) bool,
) bool {
	for _, f := range yamlfile.Fields(section) {
		if f.Value.Kind() == reflect.Struct {
			if !yieldFields(prefix+f.Key+".", f.Value, yield) {
				return false
			}
		} else if !yield(prefix+f.Key, f.Value) {
			return false
		}
	}
	return true
}

// differingKeys returns the keys whose values differ between a and b, in the order of a job file.
func differingKeys(a, b job.Description) (keys []string) {
	other := maps.Collect(fields(&b))
	for key, field := range fields(&a) {
		if !reflect.DeepEqual(field.Interface(), other[key].Interface()) {
			keys = append(keys, key)
		}
	}
	return keys
}

// withKeys returns d with the values that `from` has for the given keys.
func withKeys(d, from job.Description, keys []string) job.Description {
	values := maps.Collect(fields(&from))
	for key, field := range fields(&d) {
		if slices.Contains(keys, key) {
			field.Set(values[key])
		}
	}
	return d
}

// within reports whether a key is one of the given keys, or belongs to one of them as a section.
func within(key string, sections []string) bool {
	return slices.ContainsFunc(sections, func(section string) bool {
		return key == section || strings.HasPrefix(key, section+".")
	})
}

// keys returns the keys that the job file sets. They include the values that come from a flag, an
// experiment or a model file.
func (s *source) keys() (keys []string) {
	given := differingKeys(s.file, job.Defaults())
	for key := range fields(&s.file) {
		if s.lines[key] > 0 || slices.Contains(given, key) {
			keys = append(keys, key)
		}
	}
	return keys
}
