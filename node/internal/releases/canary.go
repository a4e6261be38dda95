package releases

import (
	"choir.example/node/inference"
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

// CanarySums converts the result of Servings to messages for the coordinators.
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

// Servings returns the serving statistics that may be sent to the coordinators.
//
// If a node rejects a release because it performs worse, that reveals information about the node's
// rows. Such a node therefore reports that it serves the rejected release and has received no
// requests. A node that is not allowed to report metrics also reports no requests, because these
// statistics have no noise added.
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
