package simulatecmd

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"choir.example/cmd/choir/internal/experimentfile"
	"choir.example/internal/config/yamlfile"
	"choir.example/internal/testutil/tier"
	"choir.example/simulate"
)

func externalFile(t *testing.T) []string {
	path := filepath.Join(t.TempDir(), "x.yaml")
	const text = "settings: {kept: yes please}\n" +
		"strategy: {name: external, command: [python3, mine.py], settings: {trim: 0.3}}"
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return []string{path}
}

// gridsOf returns a --grid flag with two values for each setting in the given type.
func gridsOf(path string, of reflect.Type) (grids []string) {
	switch of.Kind() {
	case reflect.Struct:
		for _, f := range yamlfile.Fields(reflect.Zero(of)) {
			if !strings.Contains(path, ".models.") || f.Key != "models" { // the type is recursive
				grids = append(grids, gridsOf(path+"."+f.Key, f.Value.Type())...)
			}
		}
		return grids
	case reflect.Map:
		return gridsOf(path+".my-key", of.Elem())
	case reflect.Pointer:
		return gridsOf(path, of.Elem())
	}
	return []string{path[1:] + "=" + sampleOf(of, 0) + "," + sampleOf(of, 1)}
}

func sampleOf(of reflect.Type, i int) string {
	switch {
	case of.Kind() == reflect.Slice:
		item := sampleOf(of.Elem(), 0)
		return "[" + item + strings.Repeat(","+item, i) + "]"
	case of.Kind() == reflect.Struct:
		return "{}"
	case of.Kind() == reflect.String:
		return []string{"a", "b"}[i]
	case of.Kind() == reflect.Bool:
		return []string{"true", "false"}[i]
	case of == yamlfile.DurationType:
		return []string{"1s", "2s"}[i]
	}
	return []string{"1", "2"}[i]
}

func TestEverySettingCanBeSwept(t *testing.T) {
	tier.Long.Require(t)
	file, grids := externalFile(t), gridsOf("", reflect.TypeFor[simulate.Experiment]())
	if len(grids) < 100 || !slices.Contains(grids, "strategy.settings.my-key=1,2") {
		t.Fatalf("settings are missing from %q", grids)
	}
	for _, grid := range grids {
		f := gridFlags{Experiments: file, Grid: []string{strings.Replace(grid,
			"seeds=[1],[1,1]", "seeds=[1],[2]", 1)}}
		if cells, err := countCells(t, f); cells != 2 {
			t.Errorf("--grid %s gives %d cells: %v", grid, cells, err)
		}
		path, values, _ := strings.Cut(f.Grid[0], "=")
		setups, _, _ := f.setups()
		for i, s := range setups {
			got, want := textAt(reflect.ValueOf(s.Experiment), path), splitValues(values)[i]
			if absolute, _ := filepath.Abs(want); got != want && got != absolute {
				t.Errorf("%s is %s, want %s", path, got, want)
			}
		}
	}
}

// textAt returns the value at a dotted path below v, in the notation of sampleOf.
func textAt(v reflect.Value, path string) string {
	key, rest, _ := strings.Cut(path, ".")
	switch v = reflect.Indirect(v); v.Kind() {
	case reflect.Struct:
		for _, f := range yamlfile.Fields(v) {
			if f.Key == key {
				return textAt(f.Value, rest)
			}
		}
		return "{}"
	case reflect.Map:
		return textAt(v.MapIndex(reflect.ValueOf(key)), rest)
	case reflect.Slice:
		var items []string
		for _, item := range v.Seq2() {
			items = append(items, textAt(item, ""))
		}
		return "[" + strings.Join(items, ",") + "]"
	}
	return fmt.Sprint(v)
}

func TestOwnSettingsCombine(t *testing.T) {
	f := gridFlags{Experiments: externalFile(t),
		Set: []string{"settings.opt.name=sgd", "strategy.settings.trim=null", "settings.id='7'"},
		Grid: []string{"settings.max-steps=1,2000000", "settings.on=false,true",
			"trainer.settings={a: 1},{a: 2, b: 0}", "trainer.settings.c=1e-3"}}
	setups, _, err := f.setups()
	if err != nil || len(setups) != 8 {
		t.Fatalf("%d setups: %v", len(setups), err)
	}
	x := setups[7].Experiment
	got, _ := json.Marshal([]any{x.Settings, x.Trainer.Settings, x.Strategy.Settings})
	const want = `[{"id":"7","kept":"yes please","max-steps":2000000,"on":true,"opt.name":"sgd"},` +
		`{"a":2,"b":0,"c":0.001},null]`
	if string(got) != want {
		t.Errorf("settings %s, want %s", got, want)
	}
	f.Grid = []string{"settings={a: 1},{a: 2}"}
	if _, _, err := f.setups(); err == nil || !strings.Contains(err.Error(), "discards settings.id") {
		t.Errorf("a whole map after one of its keys: %v", err)
	}
}

func TestBaselinesIgnoreTheExternalStrategy(t *testing.T) {
	f := gridFlags{Experiments: externalFile(t), Set: []string{"strategy.command.1=other.py"},
		Grid: []string{"strategy.settings.trim=0,0.2", "strategy.name=external,fedavg,fedadam"}}
	setups, _, err := f.setups()
	var labels []string
	for _, s := range setups {
		labels = append(labels, s.Label)
		strategy := s.Experiment.Strategy
		if _, err := strategy.Strategy(); err != nil && strategy.Name != "external" {
			t.Errorf("%s: %v", s.Label, err)
		}
	}
	want := []string{"trim=0 name=external", "name=fedavg", "name=fedadam", "trim=0.2 name=external"}
	if !slices.Equal(labels, want) || setups[3].Experiment.Strategy.Settings["trim"] != .2 {
		t.Errorf("setups %q: %v", labels, err)
	}
	f.Grid[1] = "strategy.name=fedavg,fedadam"
	if _, _, err := f.setups(); err == nil {
		t.Error("accepted a grid that applies to no strategy")
	}
	x, err := experimentfile.Flags{Experiment: f.Experiments[0],
		Set: []string{"strategy.name=fedavg"}}.Read()
	if _, invalid := x.Strategy.Strategy(); err != nil || invalid != nil {
		t.Errorf("--set strategy.name=fedavg: %v, %v", err, invalid)
	}
}
