package rounds

import (
	"context"
	"fmt"
	"slices"

	"choir.example/internal/job/jobspec"
	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"
)

// withRival appends the served model to a job's candidates, unless it is among them or is not to be
// compared.
func (rs *Rounds) withRival(
	ctx context.Context, j *state.Job, p *ParsedJob, own []*choirv1.Variant,
) ([]*choirv1.Variant, error) {
	served := j.Served
	s := rs.Replica.State()
	if served.IsZero() && !j.IsBacktesting() {
		r, err := rs.rivalOf(ctx, s, p)
		if err != nil {
			return nil, err
		}
		if !r.absent && r.incomparable == "" {
			served = r.blob()
		}
	}
	if served.IsZero() ||
		slices.ContainsFunc(own, func(v *choirv1.Variant) bool { return state.Digest(v.Blob) == served }) {
		return own, nil
	}
	return append(own, &choirv1.Variant{Name: state.VariantFloat32, Blob: served[:]}), nil
}

// facesRival reports whether the release gate applies to a job whose model already has a release.
func facesRival(s *state.State, spec *choirv1.JobSpec) bool {
	_, serves := s.Newest(spec.Model)
	return serves && !jobspec.IsQuery(spec) && jobspec.Publishes(spec)
}

// AnnounceGate returns what an operator should know about the release gate before a new job trains,
// or "".
func (rs *Rounds) AnnounceGate(ctx context.Context, spec *choirv1.JobSpec) (string, error) {
	s := rs.Replica.State()
	if !facesRival(s, spec) {
		return "", nil
	}
	p, err := ParseJob(spec, &rs.Config)
	if err != nil {
		return "", err
	}
	r, err := rs.rivalOf(ctx, s, p)
	switch {
	case r.late != "":
		return fmt.Sprintf("release %d of %s reads %s, which the job does not know at prediction time, so "+
			"the job's model replaces it without a comparison", r.Version, r.Model, r.late), err
	case r.incomparable != "":
		return fmt.Sprintf("the job's model will be held until you release it, because it cannot be "+
			"compared with release %d of %s: %s", r.Version, r.Model, r.incomparable), err
	case r.ignored != "":
		return fmt.Sprintf("release %d of %s reads %s, which the job ignores. If that column is known only "+
			"afterwards, recall the release, or it may beat the job's model", r.Version, r.Model, r.ignored), err
	}
	return "", err
}
