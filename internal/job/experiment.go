package job

import "reflect"

// Experiments share many keys with jobs, but simulate.Experiment cannot embed a Description,
// because it is a public type whose fields programs set by name. Instead, this file copies values
// between the fields of the two types that have the same YAML key. The experiment arguments are of
// type *simulate.Experiment. They are declared as any to avoid an import cycle.

// FromExperiment returns a job description with the keys that an experiment has in common with
// jobs. Keys that the experiment omits get the job defaults. The caller must have checked that the
// experiment's integer values are in range.
func FromExperiment(experiment any) Description {
	d, x := Defaults(), reflect.ValueOf(experiment).Elem()
	copyKeys(reflect.ValueOf(&d).Elem(), x, reflect.Zero(x.Type()))
	return d
}

// ToExperiment copies the settings that jobs and experiments have in common to the experiment. It
// skips settings that have the default value for jobs. This is because a run is identified by its
// settings: filling in the default of a newly added setting would change the identity of existing
// runs.
func (d Description) ToExperiment(experiment any) {
	copyKeys(reflect.ValueOf(experiment).Elem(), reflect.ValueOf(d), reflect.ValueOf(Defaults()))
}

// copyKeys copies each field of the struct `from` to the field of `to` that has the same YAML key.
// It skips fields that have their default value. `unset` holds those defaults, and has the same
// type as `from`.
//
// Two matching fields may have different integer types. They may also have different struct types,
// which are then copied field by field.
func copyKeys(to, from, unset reflect.Value) {
	targets := fieldsByKey(to.Type())
	for key, index := range fieldsByKey(from.Type()) {
		value, fallback := from.FieldByIndex(index), unset.FieldByIndex(index)
		if targets[key] == nil || reflect.DeepEqual(value.Interface(), fallback.Interface()) {
			continue
		}
		target := to.FieldByIndex(targets[key])
		if value.Kind() == reflect.Struct && value.Type() != target.Type() {
			copyKeys(target, value, fallback)
		} else {
			target.Set(value.Convert(target.Type()))
		}
	}
}

// fieldsByKey maps each YAML key of a struct type to the index of its field. It includes the fields
// of embedded structs.
func fieldsByKey(t reflect.Type) map[string][]int {
	fields := map[string][]int{}
	for _, f := range reflect.VisibleFields(t) {
		if key := f.Tag.Get("yaml"); key != "" && key != "-" {
			fields[key] = f.Index
		}
	}
	return fields
}
