// Package jobspec parses a job's specification into the algorithm that trains it. Coordinators and
// nodes both use this package, so they build exactly the same algorithm.
//
//	a, err := jobspec.Algorithm(spec)
//	client, err := fedavg.NewClient(a)              // on a node
//	next, err := a.Combine(global, state, sum, …)   // on a coordinator
package jobspec

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"

	"choir.example/fedavg"
	"choir.example/internal/config/setting"
	"choir.example/internal/data/schemas"
	"choir.example/internal/eval/stopping"
	"choir.example/internal/job/family"
	"choir.example/internal/job/protect"
	choirv1 "choir.example/proto/choir/v1"
)

// Encode returns the canonical JSON encoding of an algorithm's settings. It omits the settings
// "codec: none" and "histograms: exact", because older versions of choir would reject them.
func Encode(s *fedavg.Settings) ([]byte, error) {
	plain := *s
	plain.Compression.Codec = s.Compression.WithDefaults().Codec
	if plain.Compression.Histograms == family.ExactHistograms {
		plain.Compression.Histograms = ""
	}
	b, err := json.Marshal(&plain)
	if err != nil {
		return nil, fmt.Errorf("encode algorithm: %w", err)
	}
	return b, nil
}

// Settings returns a job's algorithm settings. It rejects settings that are not in the canonical
// encoding of Encode.
func Settings(spec *choirv1.JobSpec) (*fedavg.Settings, error) {
	if spec == nil {
		return nil, errors.New("the job specification is missing")
	}
	if IsQuery(spec) {
		return &fedavg.Settings{}, nil
	}
	if IsLegacy(spec) {
		return legacySettings(spec), nil
	}
	s := &fedavg.Settings{}
	d := json.NewDecoder(bytes.NewReader(spec.Algorithm))
	d.DisallowUnknownFields()
	if err := d.Decode(s); err != nil {
		return nil, fmt.Errorf("job %s: algorithm: %w", spec.Name, err)
	}
	if canonical, err := Encode(s); err != nil || !bytes.Equal(canonical, spec.Algorithm) {
		return nil, fmt.Errorf("job %s: the algorithm settings are not in the canonical JSON encoding",
			spec.Name)
	}
	return s, nil
}

// Algorithm returns the algorithm that a job's nodes use to train and its coordinators use to
// aggregate updates.
func Algorithm(spec *choirv1.JobSpec) (*fedavg.Algorithm, error) {
	j, err := Parse(spec, nil)
	return j.Algorithm, err
}

// algorithmFor is like Algorithm but takes settings and a schema that are already parsed. It
// modifies the settings.
func algorithmFor(
	spec *choirv1.JobSpec, s *fedavg.Settings, schema *schemas.Schema,
) (*fedavg.Algorithm, error) {
	input, outputs, ids, err := shape(spec, schema)
	if err != nil {
		return nil, err
	}
	if schema != nil {
		err = cmp.Or(s.CheckLabel(schema.LabelColumn().Kind), s.Architecture.CheckColumns(schema))
		s.Architecture = s.Architecture.For(schema)
	}
	if err != nil {
		return nil, fmt.Errorf("job %s: %w", spec.Name, err)
	}
	a, err := s.Algorithm(input, outputs, ids...)
	if err == nil && IsLegacy(spec) {
		err = copyUnchanged(a, spec)
	}
	if err == nil {
		a.WeightCap, a.Recount, a.Ends = spec.WeightCap, spec.EveryRounds, spec.Rounds
		err = cmp.Or(a.Check(), protect.Of(s.Privacy).Check(schema))
	}
	if err == nil && schema != nil {
		err = setting.In("architecture", a.Network.CheckColumns(schema))
	}
	if err != nil {
		return nil, fmt.Errorf("job %s: %w", spec.Name, err)
	}
	return a, nil
}

// Schema returns the schema of a job's rows, with the standard input encoding. It returns nil if
// the examples are tensors.
func Schema(spec *choirv1.JobSpec) (*schemas.Schema, error) {
	if len(spec.Schema) == 0 {
		return nil, nil
	}
	if IsOutline(spec) {
		return nil, fmt.Errorf("job %s contains only a reference to its schema (schema_blob); expected "+
			"the schema itself", spec.Name)
	}
	s, err := schemas.ParseSchema(spec.Schema)
	if err != nil {
		return nil, fmt.Errorf("job %s: %w", spec.Name, err)
	}
	return s, nil
}

// shape returns the shape of one example, the number of outputs of the model, and the number of
// rows in each embedding table.
func shape(
	spec *choirv1.JobSpec, schema *schemas.Schema,
) (input []int, outputs int, ids []int, err error) {
	switch {
	case schema != nil && spec.Examples != nil:
		return nil, 0, nil, fmt.Errorf("job %s: has both a schema and examples; expected exactly "+
			"one of them", spec.Name)
	case schema != nil:
		return schema.Input(), schema.Classes(), schema.Tables(), nil
	case spec.Examples == nil || len(spec.Examples.Input) == 0:
		return nil, 0, nil, fmt.Errorf("job %s: has neither a schema nor examples; expected exactly "+
			"one of them", spec.Name)
	}
	for _, n := range spec.Examples.Input {
		input = append(input, int(min(n, 1<<30)))
	}
	for _, n := range spec.Examples.Ids {
		ids = append(ids, int(min(n, 1<<30)))
	}
	return input, int(min(spec.Examples.Outputs, 1<<30)), ids, nil
}

// Publishes reports whether the job publishes a release after its last round.
func Publishes(spec *choirv1.JobSpec) bool { return spec.Publish != PublishNone }

// ReleasesBest reports whether the job releases the model of its best training round rather than
// that of its last round.
func ReleasesBest(spec *choirv1.JobSpec) bool { return spec.Release == ReleaseBest }

// StopRule returns the job's early stopping rule.
func StopRule(spec *choirv1.JobSpec) stopping.Rule {
	var s struct {
		Inputs       string
		Architecture struct{ Layers []struct{ Tails int } } // for jobs without a schema
	}
	_ = json.Unmarshal(spec.Algorithm, &s) // Parse rejects malformed settings
	layers := s.Architecture.Layers
	return stopping.Rule{Patience: spec.Patience, MinGain: spec.MinGainPpm,
		LossFirst: s.Inputs == schemas.InputsTailBins || len(layers) > 0 && layers[0].Tails > 0}
}

// DefaultKeepModels is the number of past models that a job keeps if JobSpec.keep_models is 0.
const DefaultKeepModels = 8

// ReleaseBest is the value of JobSpec.release for a job that releases its best round's model.
const ReleaseBest = "best"

// PublishNone is the value of JobSpec.publish for a job without a release.
const PublishNone = "none"
