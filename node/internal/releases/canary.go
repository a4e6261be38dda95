package releases

import (
	"choir.example/node/inference"
	choirv1 "choir.example/proto/choir/v1"
)

// trackCanaries counts how the releases do whose models have a canary.
func (f *Follower) trackCanaries(canaries []*choirv1.ReleaseRef) {
	if f.Server == nil {
		return
	}
	versions := map[string]uint64{}
	for _, c := range canaries {
		versions[c.Model] = c.Version
	}
	f.Server.Measure(versions)
}

// CanarySums returns the sums that measure has begun, for coordinators.
func (f *Follower) CanarySums() (out []*choirv1.Serving) {
	if f.Server == nil {
		return nil
	}
	for _, s := range f.Servings() {
		out = append(out, &choirv1.Serving{Model: s.Model, Canary: s.Canary, Version: s.Version,
			Requests: s.Requests, Failed: s.Failed, Latency: s.Latency, Examples: s.Examples,
			Correct: s.Correct, Loss: s.Loss})
	}
	return out
}

// Servings returns the sums that may leave the node. That a release did worse here says something
// about the node's rows. So a node that refused one reports like a node that serves it and gets no
// requests. So does a node that may report no metrics, because the sums have no noise.
func (f *Follower) Servings() []inference.Serving {
	all := f.Server.Servings()
	for i, s := range all {
		silent := !f.MayReport(s.Model, s.Version)
		if r := f.Evaluator.Refused(s.Model); r != nil && r.Release > s.Version {
			silent, s.Version = true, r.Release
		}
		if silent {
			all[i] = inference.Serving{Model: s.Model, Canary: s.Canary, Version: s.Version,
				Latency: make([]int64, len(s.Latency))}
		}
	}
	return all
}
