// Package filedigest identifies an experiment's input files by their content. A run is therefore
// still recognised after its files have moved, and is not confused with a run on modified files.
//
// Digests are kept in a map that holds a hex SHA-256 for each input. The map's keys are the
// experiment settings that name the files, such as data.path. File and Trainer compute digests, and
// Compare reports which inputs have changed.
package filedigest

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// These constants are the map keys for the digests of an experiment's inputs. The keys for a
// trainer's files are described at [Trainer].
const (
	Data    = "data.path"
	Test    = "data.test"
	Schema  = "data.schema"
	Encoder = "data.encoder"
	Model   = "architecture.model"
	OwnData = "own.data"
)

// Settings flattens an experiment into a map from dotted keys to values. It replaces the path of
// each input file with the result of the `name` callback. For an input that has no path in the
// experiment, such as a text encoder, the callback receives an empty path.
//
// The result omits the setting `trainer.files`, which says where a trainer exchanges models. If any
// digests are given, it also omits `trainer.dir` and `strategy.dir`.
func Settings(
	experiment any, digests map[string]string, name func(key, path string) string,
) (map[string]string, error) {
	b, err := json.Marshal(experiment)
	if err != nil {
		return nil, err
	}
	var tree map[string]any
	d := json.NewDecoder(bytes.NewReader(b))
	d.UseNumber() // float64 cannot hold 64-bit seeds exactly
	if err := d.Decode(&tree); err != nil {
		return nil, err
	}
	unnamed := maps.Clone(digests)
	for _, section := range []string{"trainer", "strategy"} {
		program, _ := tree[section].(map[string]any)
		command, _ := program["command"].([]any)
		for i, word := range command {
			if key := fmt.Sprint(section, ".command.", i); digests[key] != "" {
				flag, path := cutFlag(fmt.Sprint(word))
				command[i] = flag + name(key, path)
				delete(unnamed, key)
			}
		}
		delete(program, "files")
		if len(digests) > 0 {
			delete(program, "dir")
		}
	}
	values := map[string]string{}
	flatten("", tree, values)
	for _, key := range []string{Data, Test, Schema, Model} {
		if values[key] != "" {
			values[key] = name(key, values[key])
			delete(unnamed, key)
		}
	}
	for key := range unnamed {
		values[key] = name(key, "")
	}
	return values, nil
}

// Unnamed is a callback for Settings that replaces the path of every input file with the empty
// string.
func Unnamed(_, _ string) string { return "" }

func flatten(key string, v any, into map[string]string) {
	switch v := v.(type) {
	case map[string]any:
		for k, v := range v {
			flatten(strings.TrimPrefix(key+"."+k, "."), v, into)
		}
	case string:
		into[key] = v
	default:
		b, _ := json.Marshal(v) // cannot fail, because v was decoded from JSON
		into[key] = string(b)
	}
}

// Paths returns the paths of an experiment's input files, keyed by the name of the setting, such as
// data.path.
func Paths(experiment any, digests map[string]string) map[string]string {
	paths := map[string]string{}
	// If the experiment cannot be encoded, return no paths.
	_, _ = Settings(experiment, digests, func(key, path string) string {
		paths[key] = path
		return ""
	})
	return paths
}

// Changed is the error for inputs that differ from those of an earlier run.
type Changed struct {
	Inputs   []string // the key and path of each changed input
	OnlyCode bool     // true if all of them are code of the trainer or the strategy
}

func (c *Changed) Error() string {
	return strings.Join(c.Inputs, ", ") + " changed since the run started"
}

// Compare returns a *Changed error if an experiment's current digests differ from its earlier
// digests.
func Compare(experiment any, earlier, now map[string]string) error {
	all := map[string]string{}
	maps.Copy(all, earlier)
	maps.Copy(all, now)
	paths := Paths(experiment, all)
	var changed []string
	onlyCode := true
	for _, key := range slices.Sorted(maps.Keys(all)) {
		switch {
		case earlier[key] == now[key]:
			continue
		case paths[key] == "":
			changed = append(changed, key)
		default:
			changed = append(changed, fmt.Sprintf("%s (%s)", key, paths[key]))
		}
		onlyCode = onlyCode && isCode(key, paths[key])
	}
	if changed == nil {
		return nil
	}
	return &Changed{changed, onlyCode}
}
