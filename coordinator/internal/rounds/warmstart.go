package rounds

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"choir.example/coordinator/state"
	"choir.example/internal/config/setting"
	"choir.example/internal/data/schemas"
	"choir.example/internal/encoding/canon"
	"choir.example/internal/job/capability"
	"choir.example/internal/job/family"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/protocol"
	"choir.example/model"
	choirv1 "choir.example/proto/choir/v1"
)

// StartFromRelease prepares a new job that trains on from a release: it stores the job's first
// model and the release's statistics, and writes their ids into the specification. It refuses a
// release of another schema or architecture, except for a recommender whose catalogue has grown.
func (rs *Rounds) StartFromRelease(ctx context.Context, spec *choirv1.JobSpec) error {
	if len(spec.GetStartModel())+len(spec.GetStartStatistics()) > 0 {
		return errors.New("start_model and start_statistics are filled in by the coordinator; " +
			"name a release in start")
	}
	if spec.GetStart() == nil {
		return jobspec.Declare(spec).Check(capability.Part{Key: "architecture", Needs: capability.Native,
			Name:    "a job without a first model",
			Instead: "name the file that it starts from, as in {name: external, model: FILE}"})
	}
	s := rs.Replica.State()
	rel, err := startRelease(s, spec.Start)
	if err != nil {
		return setting.In("start", err)
	}
	m, err := rs.LoadModel(ctx, rel.Variants[0].Blob)
	if err != nil {
		return err
	}
	spec.Start.Version = rel.Version
	named := fmt.Sprintf("release %d of %s", rel.Version, rel.Model)
	return setting.In("start", rs.startFrom(ctx, spec, m, named, architectureOf(s.Jobs[rel.Job])))
}

// StartFromFile is StartFromRelease for a model file that an operator sent. Nodes that serve a
// release of the model must be able to replace it by this one.
func (rs *Rounds) StartFromFile(ctx context.Context, spec *choirv1.JobSpec, file []byte) error {
	if spec == nil || spec.Start != nil || len(spec.StartModel)+len(spec.StartStatistics) > 0 {
		return errors.New("a job that starts from a file names no other model in its specification")
	}
	m, err := model.DecodeAny(file)
	if err == nil {
		err = rs.checkNotRecalled(ctx, m, file)
	}
	if err == nil && m.Schema == nil {
		return rs.startExternal(ctx, spec, m)
	}
	if err != nil {
		return fmt.Errorf("model file: %w", err)
	}
	if m.Quantised != nil {
		return fmt.Errorf("the model file holds %s weights; send the float32 model that they were "+
			"made from",
			m.Variant)
	}
	if served, ok := rs.Replica.State().Newest(spec.Model); ok && !served.Deleted {
		old, err := rs.LoadModel(ctx, served.Variants[0].Blob)
		if err != nil {
			return err
		}
		if old.Schema != nil && !m.Schema.Covers(old.Schema) {
			return fmt.Errorf("the model file is for another schema than release %d of %s, which nodes "+
				"serve: %s",
				served.Version, served.Model, schemaDifference(m.Schema, old.Schema))
		}
	}
	return rs.startFrom(ctx, spec, m, "the model file", "")
}

// checkNotRecalled refuses a file with recalled weights, whatever its name.
func (rs *Rounds) checkNotRecalled(ctx context.Context, m *model.Model, file []byte) error {
	o, err := rs.matchLegacyFiles(ctx, m, file)
	if o != nil {
		return fmt.Errorf("%s, which has this model", state.WhyRecalled(o))
	}
	return err
}

// startExternal stores the tensors that an external model starts from. It has no statistics yet.
func (rs *Rounds) startExternal(ctx context.Context, spec *choirv1.JobSpec, m *model.Model) error {
	if err := capability.Check(family.Part(m.Network.Family()), jobspec.WithoutSchema); err != nil {
		return fmt.Errorf("model file: %w: it has no schema: %w", model.ErrFormat, err)
	}
	p, err := ParseJob(spec, &rs.Config)
	if err != nil {
		return err
	}
	if encoded(p.Network.Spec()) != encoded(m.Network.Spec()) {
		return errors.New("the model file has another architecture than the job")
	}
	if err := p.checkImported(m); err != nil {
		return fmt.Errorf("the model file: %w", err)
	}
	m.External.Job = spec.Name
	start, err := rs.storeModel(ctx, m)
	spec.StartModel = start[:]
	return err
}

// startFrom stores a model as a job's first one. architecture says what would do for the job's, and
// may be empty.
func (rs *Rounds) startFrom(
	ctx context.Context, spec *choirv1.JobSpec, m *model.Model, named, architecture string,
) error {
	p, err := ParseJob(spec, &rs.Config)
	if err != nil {
		return err
	}
	if m, err = m.CarryOver(p.Schema, p.Network); err != nil {
		return fmt.Errorf("%s has another architecture than the job: %w%s", named, err, architecture)
	}
	if why := schemaDifference(p.Schema, m.Schema); why != "" {
		return fmt.Errorf("%s is of another schema than the job: %s", named, why)
	}
	if inputs := m.Schema.Inputs(); inputs != p.Schema.Inputs() {
		return fmt.Errorf("%s has other inputs than the job; want inputs: %s", named, inputs)
	}
	if !sameParameters(p.Network, m.Network) {
		return fmt.Errorf("%s has another architecture than the job%s", named, architecture)
	}
	if err := p.checkImported(m); err != nil {
		return fmt.Errorf("%s: %w", named, err)
	}
	start, err := rs.storeModel(ctx, p.firstModel(m.Statistics, m))
	if err != nil {
		return err
	}
	statistics, err := rs.StoreBlob(ctx, m.Statistics.Encode())
	if err != nil {
		return err
	}
	spec.StartModel, spec.StartStatistics = start[:], statistics[:]
	requireProtocolFor(spec, m.Statistics)
	return nil
}

// requireProtocolFor raises a job's protocol to one that reads the statistics that it starts with.
// No key of a specification shows a model's own values for gaps, which their version 3 adds.
func requireProtocolFor(spec *choirv1.JobSpec, statistics *schemas.Statistics) {
	if canon.NewReader(statistics.Encode()).Uint() >= 3 {
		spec.Protocol = max(spec.Protocol, protocol.ImputationValues.Version())
	}
}

// checkImported refuses a first model that could not give the variants of an imported job.
func (p *ParsedJob) checkImported(first *model.Model) error {
	if !p.spec.Imported {
		return nil
	}
	m := *first
	m.Schema = p.Schema
	if _, err := m.Native(); err != nil {
		return fmt.Errorf("the job wants variants, but %w; submit it with the coordinators' version "+
			"of choir", err)
	}
	return nil
}

// startRelease returns the release to start from. Version 0 is the newest that was published.
func startRelease(s *state.State, ref *choirv1.ReleaseRef) (state.Release, error) {
	rel, ok := s.Release(ref.Model, ref.Version)
	if ref.Version == 0 {
		rel, ok = s.Newest(ref.Model)
	}
	switch {
	case !ok && ref.Version == 0:
		return rel, fmt.Errorf("model %q has no release", ref.Model)
	case !ok:
		return rel, fmt.Errorf("model %q has no release %d", ref.Model, ref.Version)
	case rel.Recalled > 0:
		return rel, fmt.Errorf("release %d of %s was recalled", rel.Version, rel.Model)
	case rel.Deleted:
		return rel, fmt.Errorf("the files of release %d of %s are deleted", rel.Version, rel.Model)
	case !rel.Variants[0].Published:
		return rel, fmt.Errorf("release %d of %s was not published: %s", rel.Version, rel.Model,
			rel.Variants[0].Reason)
	}
	return rel, nil
}

// schemaDifference names the first difference between two schemas, empty if there is none.
func schemaDifference(a, b *schemas.Schema) string {
	switch {
	case a == nil || b == nil:
		return "there is none"
	case bytes.Equal(a.Encode(), b.Encode()):
		return ""
	}
	for i := range min(len(a.Columns), len(b.Columns)) {
		if x, y := encoded(a.Columns[i]), encoded(b.Columns[i]); x != y {
			if len(x)+len(y) > 2000 { // the text must fit into a status of gRPC
				return fmt.Sprintf("column %s with %d listed values differs from %s with %d",
					a.Columns[i].Name, len(a.Columns[i].Categories),
					b.Columns[i].Name, len(b.Columns[i].Categories))
			}
			return fmt.Sprintf("column %s instead of %s", x, y)
		}
	}
	return fmt.Sprintf("%s with %d columns instead of %s with %d", a.Name, len(a.Columns), b.Name,
		len(b.Columns))
}

// sameParameters reports whether two architectures are equal, except in what is frozen, and in
// the least size of new leaves. So a masked job can continue the trees of a plain one.
func sameParameters(a, b *model.Network) bool {
	shape := func(n *model.Network) string {
		s := n.Spec()
		s.Layers = slices.Clone(s.Layers)
		s.Layers[len(s.Layers)-1].LeafRows = 0
		for i := range s.Layers {
			s.Layers[i].Frozen = false
		}
		return encoded(s)
	}
	return shape(a) == shape(b)
}

// architectureOf names the architecture that a job trained, empty if it is deleted or updated.
func architectureOf(j *state.Job) string {
	if j == nil || j.Updated != nil {
		return ""
	}
	s, err := jobspec.Settings(j.MustSpec())
	if err != nil {
		return ""
	}
	return "; want architecture: " + encoded(s.Architecture)
}

func encoded(v any) string {
	b, err := json.Marshal(v)
	if err != nil {
		panic(err) // plain numbers and texts
	}
	return string(b)
}
