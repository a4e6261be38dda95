// Package filedigest identifies the files that an experiment reads by their content, so that a run
// is recognised at another path, and is not mistaken for one on changed files.
//
// A map of digests has a SHA-256 in hex for each input. Its keys are those of the experiment that
// name the files, such as data.path.
package filedigest

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// Keys of digests. Trainer describes those of a trainer's files.
const (
	Data    = "data.path"
	Test    = "data.test"
	Schema  = "data.schema"
	Encoder = "data.encoder"
	Model   = "architecture.model"
	OwnData = "own.data"
)

// Settings returns an experiment as dotted keys and values. In place of each input it has what name
// returns. path is empty for an input that the experiment does not name, such as an encoder.
//
// It leaves out where a trainer exchanges models. If there are digests, it also leaves out the
// trainer's directory.
func Settings(
	experiment any, digests map[string]string, name func(key, path string) string,
) (map[string]string, error) {
	b, err := json.Marshal(experiment)
	if err != nil {
		return nil, err
	}
	var tree map[string]any
	d := json.NewDecoder(bytes.NewReader(b))
	d.UseNumber() // seeds have 64 bits
	if err := d.Decode(&tree); err != nil {
		return nil, err
	}
	unnamed := maps.Clone(digests)
	trainer, _ := tree["trainer"].(map[string]any)
	command, _ := trainer["command"].([]any)
	for i, word := range command {
		if key := wordKey(i); digests[key] != "" {
			flag, path := cutFlag(fmt.Sprint(word))
			command[i] = flag + name(key, path)
			delete(unnamed, key)
		}
	}
	delete(trainer, "files")
	if len(digests) > 0 {
		delete(trainer, "dir")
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

// Unnamed is a name for Settings that leaves out all paths.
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
		b, _ := json.Marshal(v) // v came from JSON
		into[key] = string(b)
	}
}

// Paths returns the paths of an experiment's inputs, by key.
func Paths(experiment any, digests map[string]string) map[string]string {
	paths := map[string]string{}
	// An experiment that does not encode has no paths to show.
	_, _ = Settings(experiment, digests, func(key, path string) string {
		paths[key] = path
		return ""
	})
	return paths
}

// Changed is the error for inputs that differ from those of an earlier run.
type Changed struct {
	Inputs []string // each as its key and path
}

func (c *Changed) Error() string {
	return strings.Join(c.Inputs, ", ") + " changed since the run began"
}

// Compare returns a *Changed if the digests of an experiment differ from earlier ones.
func Compare(experiment any, earlier, now map[string]string) error {
	all := map[string]string{}
	maps.Copy(all, earlier)
	maps.Copy(all, now)
	paths := Paths(experiment, all)
	var changed []string
	for _, key := range slices.Sorted(maps.Keys(all)) {
		switch {
		case earlier[key] == now[key]:
		case paths[key] == "":
			changed = append(changed, key)
		default:
			changed = append(changed, fmt.Sprintf("%s (%s)", key, paths[key]))
		}
	}
	if changed == nil {
		return nil
	}
	return &Changed{changed}
}
