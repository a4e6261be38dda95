package rounds

import (
	"context"

	"choir.example/coordinator/state"
	"choir.example/internal/job/capability"
	"choir.example/internal/job/family"
	"choir.example/internal/job/jobspec"
	choirv1 "choir.example/proto/choir/v1"
)

// FirstBaseline checks how a new recurring job relates to the currently served release: whether the
// job's models can be compared with it, and whether the job can start from it. If the job can start
// from it and spec names no starting model, FirstBaseline sets the release as the starting model in
// spec.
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

// baseline checks how a recurring job relates to the served release: whether the job's models can
// be compared with it, and whether the job can start from it. It returns nil if no release is
// served. If the job can start from the release, baseline stores the release's parameters and
// statistics as a model of the job.
//
// A release with an older schema is comparable only if the job has been updated. A private job is
// not compared with a non-private release, unless the job names such a release as its starting
// model.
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
	// An external trainer can run only its own architecture.
	native := capability.Check(capability.Part{Needs: capability.Native},
		family.Part(p.Network.Family()), family.Part(m.Network.Family())) == nil
	b.Comparable = (sameSchema || updated && p.hasOutgrown(m)) && (sameNetwork || native)
	// only one of them is evaluated on repeat purchases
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
