package main

import (
	"fmt"
	"io"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"choir.example/cmd/choir/internal/client"
	"choir.example/cmd/choir/internal/coordinatorfile"
	"choir.example/cmd/choir/internal/jobfile"
	"choir.example/cmd/choir/internal/localnode"
	"choir.example/cmd/choir/internal/rowsfile"
	"choir.example/fedavg"
	"choir.example/internal/config/yamlfile"
	"choir.example/internal/data/schemas"
	"choir.example/internal/job"
	"choir.example/internal/usererr"
	"choir.example/model"
	"choir.example/simulate"
	"choir.example/simulate/dataset"
	"choir.example/simulate/partition"
)

// configFiles holds the struct of every configuration file that choir reads.
var configFiles = map[string]any{
	"coordinator": coordinatorfile.File{}, "node": localnode.File{}, "job": job.Description{},
	"schema":  schemas.Schema{},
	"column":  schemas.Column{},
	"context": client.ContextFile{}, "node.yaml": localnode.ContextFile{},
	"experiment": simulate.Experiment{}, "data": dataset.DataSettings{},
	"partition": partition.Settings{}, "fleet": simulate.FleetSettings{},
	"architecture": model.Architecture{}, "layer": model.LayerSpec{}, "local": fedavg.LocalSettings{},
	"strategy": fedavg.StrategySettings{},
	"robust":   fedavg.RobustSettings{}, "compression": fedavg.Compression{},
	"privacy": fedavg.Privacy{}, "cohort": simulate.CohortSettings{},
	"evaluation": simulate.EvaluationSettings{},
}

// For every key of every file, a misspelt key gives an error with the line and the correct name,
// and a value of the wrong type gives an error with the line and the key.
func TestEveryKeyIsChecked(t *testing.T) {
	for name, file := range configFiles {
		typ := reflect.TypeOf(file)
		for _, f := range yamlfile.Fields(reflect.ValueOf(file)) {
			key := f.Key
			into := reflect.New(typ).Interface()
			err := yamlfile.Decode("f.yaml", []byte("# a comment\n"+key+"x: 1\n"), into)
			hint, _ := err.(*usererr.Hinted)
			if hint == nil ||
				!strings.HasPrefix(err.Error(), fmt.Sprintf("f.yaml:2: unknown key %q", key+"x")) ||
				!strings.Contains(hint.Hint, `"`+key+`"`) {
				t.Errorf("%s: key %sx: %v, want the line, and %s as the nearest key", name, key, err, key)
			}
			for _, wrong := range wrongValues(f.Value.Type()) {
				err := yamlfile.Decode("f.yaml", []byte("\n\n"+key+": "+wrong+"\n"), into)
				if err == nil || !strings.HasPrefix(err.Error(), "f.yaml:3: "+key) ||
					!strings.Contains(err.Error(), "expected ") {
					t.Errorf("%s: %s: %s: %v, want the line, the key and what is wanted", name, key, wrong, err)
				}
			}
			if err := yamlfile.Decode("f.yaml", []byte(key+": "), into); err == nil {
				t.Errorf("%s: %s without a value passes", name, key)
			}
		}
	}
}

// wrongValues returns YAML values that are not of type t.
func wrongValues(t reflect.Type) []string {
	switch {
	case t.Kind() == reflect.Pointer:
		return wrongValues(t.Elem())
	case t == yamlfile.DurationType:
		return []string{"fast", "30", "-1s", "[1s]", "{a: 1}"}
	case t.Kind() == reflect.String:
		return []string{"[a]", "{a: 1}", "true", "-5", "1.5", "2026-01-01", "0x1f", "!!binary eA=="}
	case t.Kind() == reflect.Struct:
		return []string{"mlp", "1", "[a]"}
	case t.Kind() == reflect.Bool:
		return []string{"yes", `"true"`, "1", "[true]"}
	case t.Kind() == reflect.Slice && t.Elem().Kind() == reflect.Float64:
		return []string{"1", "{a: 1}", "[[[]]]", "[many]"}
	case t.Kind() == reflect.Slice:
		return []string{"1", "{a: 1}", "[[[]]]", "[1.5]"}
	case t.Kind() == reflect.Map:
		return []string{"1", "many", "[1]", "{a: [1]}"}
	case t.Kind() == reflect.Float64:
		return []string{"much", `"1"`, ".nan", ".inf", "[1]"}
	case t.Kind() == reflect.Uint32, t.Kind() == reflect.Uint64:
		return []string{"-1", "1.5", "many", `"1"`, "99999999999999999999", "[1]"}
	case t.Kind() == reflect.Int, t.Kind() == reflect.Int64:
		return []string{"1.5", "many", `"1"`, "99999999999999999999", "[1]"}
	}
	panic("no wrong value for " + t.String())
}

// The files in deploy/local are valid, also when every commented-out key is enabled.
func TestDeployedFilesAreRead(t *testing.T) {
	for _, pattern := range []struct {
		glob string
		read func(path string) error
	}{
		{"c*.yaml", func(p string) error { _, err := coordinatorfile.Read(p); return err }},
		{"n*.yaml", func(p string) error { _, err := localnode.ReadConfig(p); return err }},
		{"job.yaml", func(p string) error {
			_, err := jobfile.Read(p, jobfile.Overrides{}, io.Discard)
			return err
		}},
		{"shop.yaml", func(p string) error { _, err := rowsfile.ReadSchema(p); return err }},
	} {
		paths, err := filepath.Glob(filepath.Join("..", "..", "deploy", "local", pattern.glob))
		if err != nil || len(paths) == 0 {
			t.Fatalf("no files %s: %v", pattern.glob, err)
		}
		for _, path := range paths {
			if err := pattern.read(path); err != nil {
				t.Errorf("%v", err)
			}
		}
	}
}
