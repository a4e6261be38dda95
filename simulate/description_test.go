package simulate

import (
	"reflect"
	"slices"
	"testing"

	"choir.example/internal/job"
)

// jobOnlyKeys lists the keys of job files that experiment files do not have under the same name.
var jobOnlyKeys = []string{
	// Experiments have these settings under data, cohort, fleet and seeds.
	"schema", "public", "read", "goal", "minimum_cohort", "over_selection_percent", "seed",
	// These control how coordinators run rounds.
	"weight_cap", "minimum_examples", "where", "duration", "wait", "max_attempts", "budget_rounds",
	"protocol", "present_percent", "seen", "keep_models", "purpose", "parties",
	"minimum_validation_rows",
	// An experiment trains only once, from scratch.
	"every", "at", "keep_releases", "window", "start",
	// An experiment publishes no release.
	"model", "publish", "canary", "unseen", "alert", "unsure", "validation", "gate_int8", "prune",
	"gate_pruned", "gate_student", "gate_answers", "student", "student_hidden", "student_rows",
	"student_temperature", "student_epochs", "student_rate", "backtest",
}

// fill changes every setting in v to a different value.
func fill(v reflect.Value) {
	switch {
	case v.Kind() == reflect.Struct:
		for _, f := range reflect.VisibleFields(v.Type()) {
			if key := f.Tag.Get("yaml"); key != "" && key != "-" {
				fill(v.FieldByIndex(f.Index))
			}
		}
	case v.Kind() == reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
	case v.Kind() == reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
	case v.Kind() == reflect.Map:
		v.Set(reflect.MakeMap(v.Type()))
	case v.Kind() == reflect.String:
		v.SetString("other")
	case v.Kind() == reflect.Bool:
		v.SetBool(!v.Bool())
	case v.CanInt():
		v.SetInt(v.Int() + 7)
	case v.CanUint():
		v.SetUint(v.Uint() + 7)
	default:
		v.SetFloat(v.Float() + .25)
	}
}

func TestEveryKeyOfAJobReachesExperiments(t *testing.T) {
	want := job.Defaults()
	fill(reflect.ValueOf(&want).Elem())
	var x Experiment
	want.ToExperiment(&x)
	got := job.FromExperiment(&x)
	for _, f := range reflect.VisibleFields(reflect.TypeOf(want)) {
		key := f.Tag.Get("yaml")
		if key == "" || key == "-" {
			continue
		}
		carried := reflect.DeepEqual(reflect.ValueOf(got).FieldByIndex(f.Index).Interface(),
			reflect.ValueOf(want).FieldByIndex(f.Index).Interface())
		switch listed := slices.Contains(jobOnlyKeys, key); {
		case !carried && !listed:
			t.Errorf("give Experiment the key %s with all its parts, or add it to jobOnlyKeys", key)
		case carried && listed:
			t.Errorf("experiments have the key %s; remove it from jobOnlyKeys", key)
		}
	}
}
