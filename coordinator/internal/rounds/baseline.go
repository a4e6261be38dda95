package rounds

import (
	"context"

	"choir.example/coordinator/state"
	"choir.example/internal/job/capability"
	"choir.example/internal/job/family"
	"choir.example/internal/job/jobspec"
	choirv1 "choir.example/proto/choir/v1"
)

// FirstBaseline checks a newly submitted recurring job against the model's currently served
// release. The result states whether the job's models can be compared with that release, and
// whether the job can continue training from it. If the job can continue from the release and spec
// names no starting model, FirstBaseline sets the release as the starting model in spec.
func (rs *Rounds) FirstBaseline(
	ctx context.Context, spec *choirv1.JobSpec,
) (*choirv1.Baseline, error) {
	if _, ok := rs.Replica.State().Baseline(spec); !ok || jobspec.IsQuery(spec) {
		return nil, nil
	}
	p, err := ParseJob(spec, &rs.Config)
	if err != nil {
		return nil, err
	}
	b, err := rs.baseline(ctx, p, false)
	if err != nil || len(b.GetStatistics()) == 0 || len(spec.StartModel) > 0 {
		return b, err
	}
	first, err := rs.LoadModel(ctx, state.Digest(b.Start))
	if err != nil {
		return nil, err
	}
	spec.Start = &choirv1.ReleaseRef{Model: spec.Model, Version: b.Version}
	spec.StartModel, spec.StartStatistics = b.Start, b.Statistics
	requireProtocolFor(spec, first.Statistics)
	return b, nil
}

// baseline checks a recurring job against the model's currently served release. The result states
// whether the job's models can be compared with that release, and whether the job can continue
// training from it. If the job can, baseline stores the release's parameters and statistics as the
// job's starting model. It returns nil if no release is served.
//
// A release with an older schema can be compared only if the updated argument is true, which means
// that the job's settings have been changed. A private job is not compared with a non-private
// release, unless the job names such a release as its starting model.
func (rs *Rounds) baseline(
	ctx context.Context, p *ParsedJob, updated bool,
) (*choirv1.Baseline, error) {
	s := rs.Replica.State()
	r, ok := s.Baseline(p.spec)
	if !ok {
		return nil, nil
	}
	b, j := &choirv1.Baseline{Version: r.Version}, s.Jobs[p.spec.Name]
	privateOnly := j == nil && s.AvoidsPlain(p.spec) || j != nil && j.PrivateOnly
	if r.Deleted || privateOnly && !s.IsPrivate(r) {
		return b, nil
	}
	m, err := rs.LoadModel(ctx, r.Variants[0].Blob)
	if err != nil {
		return nil, err
	}
	sameSchema := p.Schema == nil && m.Schema == nil || schemaDifference(p.Schema, m.Schema) == ""
	sameNetwork := sameParameters(p.Network, m.Network)
	// Models with different architectures can be compared only if choir can run both of them
	// itself. An external trainer can run only its own architecture.
	native := capability.Check(capability.Part{Needs: capability.Native},
		family.Part(p.Network.Family()), family.Part(m.Network.Family())) == nil
	b.Comparable = (sameSchema || updated && p.hasOutgrown(m)) && (sameNetwork || native)
	// If only one of two recommenders also recommends items that a customer already has, they are
	// evaluated on different purchases. Their metrics then cannot be compared.
	if p.Network.Repeats() != m.Network.Repeats() {
		b.Comparable = false
	}
	if grown, err := m.CarryOver(p.Schema, p.Network); err == nil && grown != m {
		m = grown
	} else if !sameSchema || !sameNetwork || p.checkImported(m) != nil ||
		p.Schema != nil && p.Schema.Inputs() != m.Schema.Inputs() {
		return b, nil
	}
	if m.External != nil {
		m.External.Job = p.spec.Name
	}
	start, err := rs.storeModel(ctx, p.firstModel(m.Statistics, m))
	b.Start = start[:]
	if err != nil || m.Statistics == nil {
		return b, err
	}
	statistics, err := rs.StoreBlob(ctx, m.Statistics.Encode())
	b.Statistics = statistics[:]
	return b, err
}
