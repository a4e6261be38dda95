package job

import "reflect"

// Experiments share many YAML keys with jobs. However, simulate.Experiment cannot embed a job's
// Description, because other programs set the fields of simulate.Experiment by name. This file
// therefore copies values between the two types, matching fields by their YAML key.
//
// Each `experiment` argument is a *simulate.Experiment. It is declared as `any` to avoid an import
// cycle.

// FromExperiment returns a job description with the keys that an experiment has in common with
// jobs. Keys that the experiment omits get the job defaults. The caller must have checked that the
// experiment's integer values are in range.
func FromExperiment(experiment any) Description {
	d, x := Defaults(), reflect.ValueOf(experiment).Elem()
	copyKeys(reflect.ValueOf(&d).Elem(), x, reflect.Zero(x.Type()))
	return d
}

// ToExperiment copies the job's settings to the matching fields of the experiment.
//
// It skips settings that have their default value. An experiment's run is identified by its
// settings, so filling in the default of a newly added setting would change the identity of
// existing runs.
func (d Description) ToExperiment(experiment any) {
	copyKeys(reflect.ValueOf(experiment).Elem(), reflect.ValueOf(d), reflect.ValueOf(Defaults()))
}

// copyKeys copies fields from one struct (`from`) to another (`to`), matching them by YAML key. It
// skips fields that have their default value. The defaults are in `unset`, which has the same type
// as `from`.
//
// Matching fields may have different integer types. If they have different struct types, they are
// copied field by field.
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
