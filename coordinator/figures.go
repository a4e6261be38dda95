package coordinator

import (
	"slices"

	"choir.example/coordinator/state"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
)

// Live figures are exact, so they would undo masks and noise. Polls tell nodes when to send none.
// The overview applies the same rules to the figures that it has, which may be older than a rule.

// whyNoFigures says which decision of an officer forbids all figures about rows, or "".
func whyNoFigures(s *state.State) string {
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
	case j == nil:
		return "its job is deleted, and may have been masked or private"
	case j.Declared().Guarded():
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

// protectedModels lists the protected ones among the models that a node holds or is offered.
func protectedModels(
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
