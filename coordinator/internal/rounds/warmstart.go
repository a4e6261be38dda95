package rounds

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"choir.example/internal/config/setting"
	"choir.example/internal/data/schemas"
	"choir.example/internal/job/capability"
	"choir.example/internal/job/family"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/state"
	"choir.example/model"
	choirv1 "choir.example/proto/choir/v1"
)

// StartFromRelease prepares a new job that continues training from a release (a warm start). It
// stores the job's starting model and the release's statistics, and writes their blob IDs into
// spec. It rejects a release with a different schema or architecture, except for a recommender
// whose catalogue has grown.
func (rs *Rounds) StartFromRelease(ctx context.Context, spec *choirv1.JobSpec) error {
	if len(spec.GetStartModel())+len(spec.GetStartStatistics()) > 0 {
		return errors.New("start_model and start_statistics are set by the coordinator; use start to " +
			"name a release instead")
	}
	if spec.GetStart() == nil {
		return jobspec.Declare(spec).Check(capability.Part{Key: "architecture", Needs: capability.Native,
			Name:    "a job without a starting model",
			Instead: "name the file that the job starts from, as in {name: external, model: FILE}"})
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

// StartFromFile is like StartFromRelease, but starts from a model file that an operator has
// uploaded. Nodes may already be serving a release under the same model name. In that case, the
// file's schema must be compatible with that release's schema, so that the nodes can switch to the
// new model.
func (rs *Rounds) StartFromFile(ctx context.Context, spec *choirv1.JobSpec, file []byte) error {
	if spec == nil || spec.Start != nil || len(spec.StartModel)+len(spec.StartStatistics) > 0 {
		return errors.New("a job that starts from a file cannot also name another starting model in " +
			"its specification")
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
		return fmt.Errorf("the model file contains %s weights; send the float32 model from which they "+
			"were quantised",
			m.Variant)
	}
	if served, ok := rs.Replica.State().Newest(spec.Model); ok && !served.Deleted {
		old, err := rs.LoadModel(ctx, served.Variants[0].Blob)
		if err != nil {
			return err
		}
		if old.Schema != nil && !m.Schema.Covers(old.Schema) {
			return fmt.Errorf("the model file has a different schema from release %d of %s, which nodes "+
				"currently serve: %s",
				served.Version, served.Model, schemaDifference(m.Schema, old.Schema))
		}
	}
	return rs.startFrom(ctx, spec, m, "the model file", "")
}

// checkNotRecalled rejects a model file whose weights have been recalled, even if it has been
// renamed.
func (rs *Rounds) checkNotRecalled(ctx context.Context, m *model.Model, file []byte) error {
	o, err := rs.matchLegacyFiles(ctx, m, file)
	if o != nil {
		return fmt.Errorf("%s, which contains this model", state.WhyRecalled(o))
	}
	return err
}

// startExternal stores m as the starting model of a job with an external trainer. Unlike startFrom,
// it stores no column statistics, because such a model has none yet.
func (rs *Rounds) startExternal(ctx context.Context, spec *choirv1.JobSpec, m *model.Model) error {
	if err := capability.Check(family.Part(m.Network.Family()), jobspec.WithoutSchema); err != nil {
		return fmt.Errorf("model file: %w: the model has no schema: %w", model.ErrFormat, err)
	}
	p, err := ParseJob(spec, &rs.Config)
	if err != nil {
		return err
	}
	if encoded(p.Network.Spec()) != encoded(m.Network.Spec()) {
		return errors.New("the model file has a different architecture from the job")
	}
	if err := p.checkImported(m); err != nil {
		return fmt.Errorf("model file: %w", err)
	}
	m.External.Job = spec.Name
	start, err := rs.storeModel(ctx, m)
	spec.StartModel = start[:]
	return err
}

// startFrom checks that m is compatible with a job, and stores it as the job's starting model. The
// last two arguments are used only in error messages. `named` describes m, as in "the model file".
// `architecture` is an optional hint about the architecture that the job should use.
func (rs *Rounds) startFrom(
	ctx context.Context, spec *choirv1.JobSpec, m *model.Model, named, architecture string,
) error {
	p, err := ParseJob(spec, &rs.Config)
	if err != nil {
		return err
	}
	if otherAdapter(p.Network, m.Network) {
		return fmt.Errorf("%s has a different adapter configuration or base model from the job; "+
			"save the job's initial model with the same ones, or train a new adapter", named)
	}
	if m, err = m.CarryOver(p.Schema, p.Network); err != nil {
		return fmt.Errorf("%s has a different architecture from the job: %w%s", named, err, architecture)
	}
	if why := schemaDifference(p.Schema, m.Schema); why != "" {
		return fmt.Errorf("%s has a different schema from the job: %s", named, why)
	}
	if inputs := m.Schema.Inputs(); inputs != p.Schema.Inputs() {
		return fmt.Errorf("%s has different inputs from the job; expected inputs: %s", named, inputs)
	}
	if !sameParameters(p.Network, m.Network) {
		return fmt.Errorf("%s has a different architecture from the job%s", named, architecture)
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
	return nil
}

// otherAdapter reports whether two external models differ in their adapters' configuration or base
// model. It is also true if only one of them describes an adapter.
func otherAdapter(a, b *model.Network) bool {
	x, y := a.Architecture(), b.Architecture()
	return x.IsExternal() && y.IsExternal() && x.Layers[0].Name != y.Layers[0].Name &&
		(jobspec.DescribesAdapter(x) || jobspec.DescribesAdapter(y))
}

// checkImported applies to jobs that train an external model and request release variants. Building
// the variants requires converting the model to choir's built-in layers. checkImported returns an
// error if the job's starting model cannot be converted.
func (p *ParsedJob) checkImported(first *model.Model) error {
	if !p.spec.Imported {
		return nil
	}
	m := *first
	m.Schema = p.Schema
	if e := m.External; e != nil && e.TrainedBy(p.Code).GraphDigest() != e.GraphDigest() {
		return errors.New("the job's trainer code has other layers or another ONNX graph; " +
			"submit a new job that starts from a file with these weights")
	}
	if _, err := m.Native(); err != nil {
		return fmt.Errorf("the job requests variants, but %w; submit the job with the same version of "+
			"choir as the coordinators run", err)
	}
	return nil
}

// startRelease returns the release to start from. Version 0 selects the newest published release.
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
		return rel, fmt.Errorf("the files of release %d of %s have been deleted", rel.Version, rel.Model)
	case !rel.Variants[0].Published:
		return rel, fmt.Errorf("release %d of %s was not published: %s", rel.Version, rel.Model,
			rel.Variants[0].Reason)
	}
	return rel, nil
}

// schemaDifference describes the first difference between two schemas. It returns "" if they are
// equal.
func schemaDifference(a, b *schemas.Schema) string {
	switch {
	case a == nil || b == nil:
		return "a schema is missing"
	case bytes.Equal(a.Encode(), b.Encode()):
		return ""
	}
	if x, y := encoded(a.History), encoded(b.History); x != y {
		return fmt.Sprintf("history %s instead of %s", x, y)
	}
	for i := range min(len(a.Columns), len(b.Columns)) {
		if x, y := encoded(a.Columns[i]), encoded(b.Columns[i]); x != y {
			// This text is sent in a gRPC error, whose size is limited. Summarise long column
			// definitions instead of quoting them.
			if len(x)+len(y) > 2000 {
				return fmt.Sprintf("column %s (%d listed values) differs from column %s (%d listed values)",
					a.Columns[i].Name, len(a.Columns[i].Categories),
					b.Columns[i].Name, len(b.Columns[i].Categories))
			}
			return fmt.Sprintf("column %s instead of %s", x, y)
		}
	}
	return fmt.Sprintf("schema %s with %d columns instead of schema %s with %d columns",
		a.Name, len(a.Columns), b.Name,
		len(b.Columns))
}

// sameParameters reports whether two networks have the same architecture. It ignores two training
// settings: which layers are frozen, and the minimum number of rows in a new tree leaf. Ignoring
// the leaf size lets a masked job continue training a tree model from an unmasked job.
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

// architectureOf returns a text such as "; expected architecture: ...", to append to an error
// message. The text shows the architecture that job j trains. It is "" if the job was deleted, or
// if a job update may have changed the architecture.
func architectureOf(j *state.Job) string {
	if j == nil || j.Updated != nil {
		return ""
	}
	s, err := jobspec.Settings(j.MustSpec())
	if err != nil {
		return ""
	}
	return "; expected architecture: " + encoded(s.Architecture)
}

func encoded(v any) string {
	b, err := json.Marshal(v)
	if err != nil {
		panic(err) // cannot happen: v contains only numbers and strings
	}
	return string(b)
}
