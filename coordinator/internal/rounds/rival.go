package rounds

import (
	"cmp"
	"context"
	"fmt"

	"choir.example/internal/eval/review"
	"choir.example/internal/job/capability"
	"choir.example/internal/job/family"
	"choir.example/internal/state"
	"choir.example/model"
	"choir.example/privacy/audit"
)

// rival is the release with which the release gate compares a job's model: the newest one under the
// job's model name.
type rival struct {
	state.Release // zero if the model has no release
	// absent is true if the job's model faces only its baseline.
	absent bool
	// late is the input that makes the release count as absent, if any.
	late string
	// incomparable says why the two cannot be evaluated on the same rows. It is empty if they can.
	incomparable string
	// ignored is an input of the release that the job ignores, if any.
	ignored string
}

func (r rival) blob() state.Digest {
	if r.Version == 0 {
		return state.Digest{}
	}
	return r.Variants[0].Blob
}

// rivalOf returns the rival of a job, which need not have been submitted yet.
func (rs *Rounds) rivalOf(ctx context.Context, s *state.State, p *ParsedJob) (r rival, _ error) {
	var serves bool
	r.Release, serves = s.Newest(p.spec.Model)
	switch {
	case !serves || s.IsRecalled(r.Release) || ignoresPlain(s, p, r.Release):
		r.absent = true
		return r, nil
	case r.Deleted:
		r.incomparable = "its files were deleted"
		return r, nil
	}
	m, err := rs.LoadModel(ctx, r.blob())
	if err != nil {
		return r, err
	}
	j := s.Jobs[p.spec.Name]
	if p.Schema != nil && m.Schema != nil {
		r.ignored = review.IgnoredInput(p.Schema, m.Schema)
		r.late = review.LateHistory(p.Schema, m.Schema)
	}
	// A draft also ignores columns for other reasons, so only a job update shows that one is late.
	if j != nil && (r.Job == j.Name || j.Update != nil || j.Updated != nil && j.Updated.Over == r.Version) {
		r.late = cmp.Or(r.late, r.ignored)
	}
	if r.late != "" {
		r.absent = true
		return r, nil
	}
	r.incomparable = p.whyIncomparable(s, r.Release, m)
	return r, nil
}

// ignoresPlain reports whether the job is private, and does not compete with the non-private release r.
func ignoresPlain(s *state.State, p *ParsedJob, r state.Release) bool {
	j := s.Jobs[p.spec.Name]
	privateOnly := j == nil && s.AvoidsPlain(p.spec) || j != nil && j.PrivateOnly
	return privateOnly && !s.IsPrivate(r)
}

// whyIncomparable says why the model m of release r cannot be evaluated on the job's rows, or
// returns "".
func (p *ParsedJob) whyIncomparable(s *state.State, r state.Release, m *model.Model) string {
	switch {
	case p.Declared.Synthetic:
		return "a private job is evaluated only on public rows, and this one has no validation file"
	case p.Declared.Devices && !r.ForDevices:
		return "devices may not receive it"
	case (p.Schema == nil) != (m.Schema == nil):
		return "only one of the two has a schema"
	}
	if why := p.whyOtherKind(m); why != "" || p.Schema == nil {
		return why
	}
	if why := review.WhyIncomparable(p.Schema, m.Schema); why != "" {
		return why
	}
	// A recommender of baskets is evaluated with its own catalogue.
	if value := review.DroppedLabel(p.Schema, m.Schema); value != "" && !p.Declared.Family.UsesLog {
		return fmt.Sprintf("it predicts %.40q, which the job's schema does not list", value)
	}
	switch {
	case review.Comparable(p.Schema, m.Schema):
	case !p.Declared.NodesEvaluate:
		return "it reads columns that the job's public rows lack"
	case audit.PushNeedsApproval(s.Policy.Required, s.Ledger):
		return "it reads columns that the job's terms do not cover"
	}
	return ""
}

// whyOtherKind says why model m cannot be evaluated in the same way as the job's, or returns "".
func (p *ParsedJob) whyOtherKind(m *model.Model) string {
	own := family.Part(p.Network.Family())
	other := family.Part(m.Network.Family())
	native := capability.Check(capability.Part{Needs: capability.Native}, own, other) == nil
	switch {
	// An adapter's architecture includes a digest of its configuration and base model.
	case !native && !sameParameters(p.Network, m.Network):
		return "an external trainer can run only its own architecture"
	case !p.predictsAlike(m):
		return "it was trained with other trainer code, which some nodes may not have"
	case own.UsesLog != other.UsesLog || own.UsesLog && p.Schema.Problem() != m.Schema.Problem():
		return "it is another kind of model"
	case p.Network.Repeats() != m.Network.Repeats():
		return "only one of the two recommends items that a customer already has"
	}
	return ""
}

// predictsAlike reports whether the job's trainer computes the same function from m's weights as
// m's own code does. Other code does so only if both have saved the graph that nodes serve.
func (p *ParsedJob) predictsAlike(m *model.Model) bool {
	if m.External == nil || m.External.Code.Digest() == p.Declared.Code {
		return true
	}
	_, err := m.Native()
	return err == nil && m.External.GraphDigest() == p.Code.Graph
}
