package monitor

import (
	"cmp"
	"slices"

	"choir.example/coordinator/state"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
)

// Live figures are exact, so they would undo masks and noise. Polls tell nodes when to send none.
// The overview applies the same rules to the figures that it has, which may be older than a rule.

// WhyNoMetrics says which decision of an officer forbids all figures about rows, or "".
func WhyNoMetrics(s *state.State) string {
	switch {
	case s.Policy.Epsilon != "":
		return "an officer has capped epsilon"
	case s.Policy.Masks != audit.Masks{}:
		return "an officer requires masks"
	}
	return ""
}

// whyProtected says why no figures about a release may leave a node, or "".
func whyProtected(s *state.State, r state.Release) string {
	switch j := s.Jobs[r.Job]; {
	case j == nil && !r.WasPlain:
		return "its job is deleted, and may have been masked or private"
	case j != nil && j.Declared().Guarded():
		return "its job is masked or private"
	}
	return ""
}

// isProtected reports whether a node that holds a version of a model may tell nothing about it.
// Version 0 means that it holds none.
func isProtected(s *state.State, model string, held uint64) bool {
	newest, ok := s.Newest(model)
	if !ok || whyProtected(s, newest) != "" {
		return true
	}
	if held == 0 || held == newest.Version {
		return false
	}
	r, ok := s.Release(model, held)
	return !ok || whyProtected(s, r) != ""
}

// ProtectedModels lists the protected ones among the models that a node holds or is offered.
func ProtectedModels(
	s *state.State, held map[string]uint64, offered []*choirv1.ReleaseRef,
) (models []string) {
	for model, version := range held {
		if isProtected(s, model, version) {
			models = append(models, model)
		}
	}
	for _, r := range offered {
		if isProtected(s, r.Model, r.Version) {
			models = append(models, r.Model)
		}
	}
	slices.Sort(models)
	return slices.Compact(models)
}

// redact removes from a node's condition what the node would not send today.
func (a *assessor) redact(n Node) {
	c := n.Condition
	if c == nil {
		return
	}
	held := make(map[string]uint64, len(c.Models))
	for _, m := range n.Report.GetModels() {
		held[m.Model] = m.Version
		if m.VerifiedOnly && c.Withheld == "" {
			c.Withheld = "its rows are protected"
		}
	}
	c.Withheld = cmp.Or(WhyNoMetrics(a.State), c.Withheld)
	if c.Withheld != "" {
		c.DiskFreePercent, c.Tables, c.Models = 0, nil, nil
	}
	c.Models = slices.DeleteFunc(c.Models,
		func(m *choirv1.ModelCondition) bool { return a.isProtected(m.Model, held[m.Model]) })
}

// isProtected answers each question once. Most nodes hold the same releases.
func (a *assessor) isProtected(model string, held uint64) bool {
	protected, known := a.protected[release{model, held}]
	if !known {
		protected = isProtected(a.State, model, held)
		a.protected[release{model, held}] = protected
	}
	return protected
}
