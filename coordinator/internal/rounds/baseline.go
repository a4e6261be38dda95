package rounds

import (
	"context"

	"choir.example/internal/job/jobspec"
	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"
)

// FirstBaseline checks whether a new recurring job's models can be compared with the currently
// served release. If the job can continue training from that release and `spec` has no starting
// model, FirstBaseline also makes the release the starting model.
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
	spec.Start = &choirv1.ReleaseRef{Model: spec.Model, Version: b.Version}
	spec.StartModel, spec.StartStatistics = b.Start, b.Statistics
	return b, nil
}

// baseline checks whether a recurring job's models can be compared with the currently served
// release. If the job can continue training from that release, baseline also stores the release's
// parameters and statistics as the job's starting model. It returns nil if no release is served.
//
// The `updated` argument is true if the job's settings have been changed. Only an updated job can
// be compared with a release that has an older schema.
//
// A private job is not compared with non-private releases, unless it explicitly starts from one.
func (rs *Rounds) baseline(
	ctx context.Context, p *ParsedJob, updated bool,
) (*choirv1.Baseline, error) {
	s := rs.Replica.State()
	r, ok := s.Baseline(p.spec)
	if !ok {
		return nil, nil
	}
	b := &choirv1.Baseline{Version: r.Version}
	if r.Deleted || ignoresPlain(s, p, r) {
		return b, nil
	}
	m, err := rs.LoadModel(ctx, r.Variants[0].Blob)
	if err != nil {
		return nil, err
	}
	sameSchema := p.Schema == nil && m.Schema == nil || schemaDifference(p.Schema, m.Schema) == ""
	sameNetwork := sameParameters(p.Network, m.Network)
	b.Comparable = (sameSchema || updated && p.hasOutgrown(m)) && p.whyOtherKind(m) == ""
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

// discardWeights replaces the starting model in b, which may be nil, with an untrained model that
// has the same statistics.
func (rs *Rounds) discardWeights(ctx context.Context, p *ParsedJob, b *choirv1.Baseline) error {
	if len(b.GetStart()) == 0 {
		return nil
	}
	m, err := rs.LoadModel(ctx, state.Digest(b.Start))
	if err != nil {
		return err
	}
	start, err := rs.storeModel(ctx, p.firstModel(m.Statistics, nil))
	b.Start = start[:]
	return err
}
