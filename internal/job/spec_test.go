package job

import (
	"maps"
	"reflect"
	"slices"
	"testing"
	"time"

	"choir.example/fedavg"
	"choir.example/internal/data/schemas"
	"choir.example/model"

	"google.golang.org/protobuf/proto"
)

// localKeys are the keys that specify which files to read and how. The files' contents are sent
// instead of these keys. The backtest and the routine are sent beside the specification.
var localKeys = []string{"schema", "validation", "public", "read", "backtest", "at",
	"keep_releases"}

// otherValues holds a valid non-default value for each key for which change cannot generate one.
var otherValues = map[string]any{
	"architecture": model.Architecture{Name: "mlp", Hidden: []int{3}},
	"student":      model.Architecture{Name: "mlp", Hidden: []int{2}},
	"privacy":      fedavg.Privacy{Clip: 1},
	"settings":     map[string]any{"a": 1.0},
	"quantiles":    []float64{.1, .9},
	"where":        "region in [1, 2] and tier = gold",
	"start":        "purchase@3",
	"window":       "30d",
	"duration":     new(time.Minute),
	"personalise":  new(true),
	"gate_answers": new(true),

	"strategy.settings": map[string]any{"a": 1.0},
}

// change sets a key to a different value. For a section, it changes every key.
func change(t *testing.T, key string, v reflect.Value) {
	switch other, listed := otherValues[key]; {
	case listed:
		v.Set(reflect.ValueOf(other))
	case v.Kind() == reflect.Struct:
		for inner, index := range fieldsByKey(v.Type()) {
			change(t, key+"."+inner, v.FieldByIndex(index))
		}
	case v.Type() == reflect.TypeFor[time.Duration]():
		v.SetInt(int64(time.Hour))
	case v.Kind() == reflect.String:
		v.SetString("other")
	case v.Kind() == reflect.Bool:
		v.SetBool(!v.Bool())
	case v.Kind() == reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
	case v.Kind() == reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
	case v.CanInt():
		v.SetInt(v.Int() + 1)
	case v.CanUint():
		v.SetUint(v.Uint() + 1)
	case v.CanFloat():
		v.SetFloat(.25)
	default:
		t.Fatalf("add a value of %s to otherValues", key)
	}
}

// This round trip detects two bugs: a key without a binding comes back with its default, and a key
// bound to the wrong field also changes another key.
func TestEveryKeyTravelsToTheSpecificationAndBack(t *testing.T) {
	keys := fieldsByKey(reflect.TypeFor[Description]())
	for _, key := range slices.Sorted(maps.Keys(keys)) {
		if slices.Contains(localKeys, key) {
			continue
		}
		want := Defaults()
		want.Name, want.Model, want.Rounds, want.Release = "j", "m", 3, ReleaseLast
		want.Duration, want.Prune = new(defaultDuration), 50
		if key == "window" {
			want.Privacy = fedavg.Privacy{Protect: fedavg.ProtectExample, Epsilon: 3}
		}
		change(t, key, reflect.ValueOf(&want).Elem().FieldByIndex(keys[key]))
		spec, err := want.Spec(schemaOf(number, yes))
		if err != nil {
			t.Errorf("%s: %v; add a valid value to otherValues", key, err)
			continue
		}
		got, err := FromSpec(spec)
		if key == "window" { // planning has filled in the other privacy settings
			got.Privacy = want.Privacy
		}
		if err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("the key %s needs a line in bindings: %v\n got %+v\nwant %+v", key, err, got, want)
		}
	}
}

// Coordinators add each run's rounds to the specification of a recurring job. The job's description
// must stay the same.
func TestARecurringJobGivesItsFirstSpecificationAgain(t *testing.T) {
	for _, schema := range []*schemas.Schema{schemaOf(number, yes), schemaOf(text, channel)} {
		d := Defaults()
		d.Name, d.Model, d.Every, d.Window = "j", "m", 24*time.Hour, "30d"
		d.Privacy = fedavg.Privacy{Protect: fedavg.ProtectExample, Epsilon: 3}
		first, err := d.Complete(Basis{Schema: schema}).Spec(schema)
		if err != nil {
			t.Fatal(err)
		}
		later := proto.CloneOf(first)
		later.Rounds += 5 * later.EveryRounds
		d, err = FromSpec(later)
		if err != nil {
			t.Fatal(err)
		}
		again, err := d.Spec(schema)
		if err != nil || !proto.Equal(again, first) {
			t.Errorf("%v\n got %v\nwant %v", err, again, first)
		}
	}
}
