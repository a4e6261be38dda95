package monitor

import (
	"cmp"
	"slices"

	"choir.example/internal/state"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
)

// Live metrics are exact, so reporting them would defeat secure aggregation and differential
// privacy. When a node polls, the coordinator's response therefore specifies which metrics the node
// must not send. The status overview applies the same rules to the metrics that it has already
// received, because a node may have sent them before a rule took effect.

// WhyNoMetrics returns the reason why nodes must not report any metrics about their rows: a privacy
// officer has capped epsilon or requires secure aggregation. It returns "" if neither applies.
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

// isProtected reports whether a node must not send metrics about a model. This is the case if a
// masked or private job may have produced the model's newest release, or the release that the node
// has installed. `held` is the installed version, or 0 if there is none.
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
// metrics. It checks the releases that the node has installed (held) and the releases that it is
// about to be sent (offered).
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

// redact removes from a node's health report any data that the current privacy rules would not
// allow the node to send.
func (a *assessor) redact(n Node) {
	c := n.Condition
	if c == nil {
		return
	}
	held := make(map[string]uint64, len(c.Models))
	for _, m := range n.Report.GetModels() {
		held[m.Model] = m.Version
		// A node sends no figures of a protected model, so this report predates the protection.
		if m.VerifiedOnly && c.Withheld == "" && hasFigures(c, m.Model) {
			// This text must match the reason that a node with protected rows sends itself, because
			// the status groups nodes by the text of their reason.
			c.Withheld = "its rows are protected"
		}
	}
	c.Withheld = cmp.Or(WhyNoMetrics(a.State), c.Withheld)
	if c.Withheld != "" {
		c.DiskFreePercent, c.Tables, c.Models = 0, nil, nil
		c.MaskedTables = nil
	}
	if !allowsCodes(a.State) {
		c.Codes = nil
	}
	c.Models = slices.DeleteFunc(c.Models,
		func(m *choirv1.ModelCondition) bool { return a.isProtected(m.Model, held[m.Model]) })
}

func hasFigures(c *choirv1.Condition, model string) bool {
	return slices.ContainsFunc(c.Models,
		func(m *choirv1.ModelCondition) bool { return m.Model == model })
}

// isProtected calls the package-level function isProtected and caches the result. Caching helps
// because most nodes have the same releases installed.
func (a *assessor) isProtected(model string, held uint64) bool {
	protected, known := a.protected[release{model, held}]
	if !known {
		protected = isProtected(a.State, model, held)
		a.protected[release{model, held}] = protected
	}
	return protected
}
