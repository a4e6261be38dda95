package job

import "reflect"

// simulate.Experiment is public and programs set its fields by name, so it cannot embed a
// Description. Instead, values are copied between the fields of the two types that have the same
// YAML key. The functions in this file take a *simulate.Experiment as any, because package simulate
// imports this package.

// FromExperiment returns a job description with the keys that an experiment has in common with
// jobs. Keys that the experiment omits get the job defaults. The caller must have checked that the
// experiment's integer values are in range.
func FromExperiment(experiment any) Description {
	d, x := Defaults(), reflect.ValueOf(experiment).Elem()
	copyKeys(reflect.ValueOf(&d).Elem(), x, reflect.Zero(x.Type()))
	return d
}

// ToExperiment copies the keys that jobs and experiments have in common to the experiment. It skips
// keys whose value is the default for jobs. An experiment's runs are identified by its keys, so
// filling in a newly added key would change the identity of existing runs.
func (d Description) ToExperiment(experiment any) {
	copyKeys(reflect.ValueOf(experiment).Elem(), reflect.ValueOf(d), reflect.ValueOf(Defaults()))
}

// copyKeys copies the keys that two structs have in common. It skips a key if its value is the same
// as in the third struct (unset). A key's source and destination fields may have different integer
// types. They may also have different struct types, which are then copied key by key.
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
