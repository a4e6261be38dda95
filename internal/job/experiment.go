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
// keys that have the job default: experiment runs are identified by their keys, so a new key must
// not appear in old experiments.
func (d Description) ToExperiment(experiment any) {
	copyKeys(reflect.ValueOf(experiment).Elem(), reflect.ValueOf(d), reflect.ValueOf(Defaults()))
}

// copyKeys copies the keys that two structs have in common, skipping values that equal those in
// unset. The two fields of a key may have different integer types, or different struct types, which
// are copied key by key.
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
