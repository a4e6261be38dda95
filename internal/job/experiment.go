package job

import "reflect"

// simulate.Experiment is public, and programs fill in its fields by name, so it cannot embed a
// Description. Instead the two share every key that has the same name in their files. The functions
// here take a *simulate.Experiment as any, because package simulate imports this one.

// FromExperiment returns the job with the keys that an experiment shares with jobs. Keys that the
// experiment leaves out get a job's defaults. The caller has checked that its counts are in range.
func FromExperiment(experiment any) Description {
	d, x := Defaults(), reflect.ValueOf(experiment).Elem()
	copyKeys(reflect.ValueOf(&d).Elem(), x, reflect.Zero(x.Type()))
	return d
}

// ToExperiment sets the keys that an experiment shares with jobs. It skips those that have a job's
// default: runs are identified by their keys, so a new key must not appear in old experiments.
func (d Description) ToExperiment(experiment any) {
	copyKeys(reflect.ValueOf(experiment).Elem(), reflect.ValueOf(d), reflect.ValueOf(Defaults()))
}

// copyKeys copies the keys that two structs share, unless their value is that in unset. A key's two
// fields may be different kinds of integers, or different structs, which are copied key by key.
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

// fieldsByKey returns the index of each field that has a key in files, also in embedded structs.
func fieldsByKey(t reflect.Type) map[string][]int {
	fields := map[string][]int{}
	for _, f := range reflect.VisibleFields(t) {
		if key := f.Tag.Get("yaml"); key != "" && key != "-" {
			fields[key] = f.Index
		}
	}
	return fields
}
