package releases

import (
	"choir.example/node/internal/inference"
	choirv1 "choir.example/proto/choir/v1"
)

// trackCanaries tells the prediction server to collect serving statistics for the models that have
// a canary.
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

// CanarySums returns the statistics on prediction requests with which the coordinators assess
// canary releases. It converts the result of Servings to protocol messages.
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

// Servings returns statistics on prediction requests, in a form that is safe to send to the
// coordinators.
//
// If the node has rejected a release for performing worse on its rows, the node claims to serve
// that release and to have received no requests. Admitting the rejection would reveal information
// about the rows.
//
// A node that is not allowed to send metrics also reports no requests, because these statistics are
// not protected by noise.
func (f *Follower) Servings() []inference.Serving {
	all := f.Server.Servings()
	for i, s := range all {
		if f.SetOutcomes != nil {
			f.SetOutcomes(&all[i])
		}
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
