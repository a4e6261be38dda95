package jobfile

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"choir.example/cmd/choir/internal/yamlfile"
	"choir.example/internal/setting"
	"choir.example/model"
	"choir.example/model/data"
	choirv1 "choir.example/proto/choir/v1"
)

// ownData describes the examples of trainers that have their own. choir sees none of them, and
// takes their sums for those of classes.
func ownData() *choirv1.Examples { return &choirv1.Examples{Input: []uint32{1}, Outputs: 2} }

// readExternal replaces an external architecture by what coordinators need to know of it, and
// returns the model's file without its frozen tensors. There is no file for other architectures,
// nor for a job that starts from a release. schema may be nil.
func (j *File) readExternal(path string, schema *data.Schema) ([]byte, error) {
	if j.Architecture.Name != model.ExternalName {
		return nil, nil
	}
	input, outputs := []int{1}, int(ownData().Outputs)
	if schema != nil {
		input, outputs = schema.Input(), schema.Classes()
	}
	yamlfile.ResolvePaths(path, &j.Architecture.Model)
	m, err := j.Architecture.ReadExternal(j.Head, input, outputs, schema)
	if err != nil {
		return nil, err
	}
	if err := j.checkStatistics(m); err != nil {
		return nil, err
	}
	if j.Architecture = m.Network.Architecture(); j.Start != "" {
		return nil, nil
	}
	return m.Encode()
}

// checkStatistics refuses settings that ruin BatchNorm's statistics, which rounds treat as weights.
// A server's step beyond the mean makes variances negative; a short one leaves them far behind.
func (j *File) checkStatistics(m *model.Model) error {
	var key string
	switch r := j.Compression.Range; {
	case slices.Contains([]string{"fedavgm", "fedadagrad", "fedadam", "fedyogi", "feddyn"},
		j.Strategy.Name):
		key = "strategy.name"
	case j.Strategy.ServerRate > 1:
		key = "strategy.server_rate"
	case r > 0 && r < 1: // variances begin at 1
		key = "compression.range"
	default:
		return nil
	}
	parts, err := m.ExternalFile()
	if err != nil {
		return err
	}
	var tensors map[string]json.RawMessage
	if err := json.Unmarshal(parts[0][8:], &tensors); err != nil {
		return err
	}
	for _, name := range slices.Sorted(maps.Keys(tensors)) {
		if strings.HasSuffix(name, ".running_var") && !slices.Contains(m.External.Personal, name) {
			return setting.Errorf(key, " would distort the statistics in %s, which need a plain mean; "+
				`leave it out, or add "*.running_*" to architecture.personal`, name)
		}
	}
	return nil
}
