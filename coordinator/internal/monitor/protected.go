package monitor

import (
	"cmp"
	"slices"

	"choir.example/coordinator/state"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
)

// Live metrics are exact, so reporting them would defeat secure aggregation and differential
// privacy. The coordinator's response to a poll therefore instructs a node when not to send them.
// The overview applies the same rules to the metrics that it already has, because these may have
// been sent before a rule took effect.

// WhyNoMetrics describes the officer's decision that forbids all metrics about the nodes' rows. It
// returns "" if there is no such decision.
func WhyNoMetrics(s *state.State) string {
	switch {
	case s.Policy.Epsilon != "":
		return "an officer has capped epsilon"
	case s.Policy.Masks != audit.Masks{}:
		return "an officer requires secure aggregation"
	}
	return ""
}

// whyProtected returns the reason why nodes must not send metrics about a release, or "" if they
// may.
func whyProtected(s *state.State, r state.Release) string {
	switch j := s.Jobs[r.Job]; {
	case j == nil && !r.WasPlain:
		return "the release's job was deleted and may have been masked or private"
	case j != nil && j.Declared().Guarded():
		return "the release's job is masked or private"
	}
	return ""
}

// isProtected reports whether a node that holds the given version of a model must not report
// metrics about the model. Version 0 means that the node holds no release.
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

// ProtectedModels returns the sorted names of the models about which a node must not report
// metrics. It considers the releases that the node holds and those that are offered to it.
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

// redact removes any data from a node's condition that the node would not send under the current
// rules.
func (a *assessor) redact(n Node) {
	c := n.Condition
	if c == nil {
		return
	}
	held := make(map[string]uint64, len(c.Models))
	for _, m := range n.Report.GetModels() {
		held[m.Model] = m.Version
		if m.VerifiedOnly && c.Withheld == "" {
			// Use the text that nodes send, because reasons are counted by their text.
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

// isProtected is a cached version of the package-level function with the same name. Caching helps
// because most nodes hold the same releases.
func (a *assessor) isProtected(model string, held uint64) bool {
	protected, known := a.protected[release{model, held}]
	if !known {
		protected = isProtected(a.State, model, held)
		a.protected[release{model, held}] = protected
	}
	return protected
}
