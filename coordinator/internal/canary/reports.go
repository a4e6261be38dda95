// Package canary evaluates canaries, which are releases that only some nodes serve at first. Nodes
// report serving metrics for their release of a model, and each coordinator keeps every node's
// latest report in Reports. Sum adds up the reports from all coordinators, and Compare tests
// whether the canary is worse than the previous release.
package canary

import (
	"maps"
	"slices"
	"sync"
	"time"

	"choir.example/internal/state"
	"choir.example/internal/telemetry/latency"
	choirv1 "choir.example/proto/choir/v1"
)

// Reports holds the latest serving metrics (request counts, latency and accuracy) that each node
// has sent to this coordinator.
type Reports struct {
	mu      sync.Mutex // guards byModel
	byModel map[string]*trial
}

// trial holds the serving metrics that nodes have reported while one canary is being evaluated.
type trial struct {
	version uint64 // the canary's release number
	byNode  map[string]report
}

type report struct {
	serving *choirv1.Serving
	at      time.Time
}

// Running lists the canaries that have not been promoted yet.
func Running(s *state.State) (refs []*choirv1.ReleaseRef) {
	for _, model := range slices.Sorted(maps.Keys(s.Releases)) {
		if r, ok := s.Newest(model); ok && r.IsCanary() {
			refs = append(refs, &choirv1.ReleaseRef{Model: model, Version: r.Version})
		}
	}
	return refs
}

// Record stores the serving metrics that a node has reported for the current canaries. It ignores
// reports whose counts are inconsistent or out of range.
func (r *Reports) Record(s *state.State, node string, received []*choirv1.Serving, now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, x := range received {
		newest, ok := s.Newest(x.Model)
		if !ok || !newest.IsCanary() || newest.Version != x.Canary || !plausible(x) {
			continue
		}
		t := r.byModel[x.Model]
		if t == nil || t.version != x.Canary {
			t = &trial{x.Canary, map[string]report{}}
			if r.byModel == nil {
				r.byModel = map[string]*trial{}
			}
			r.byModel[x.Model] = t
		}
		t.byNode[node] = report{x, now}
	}
}

// Of returns each node's latest report about the given canary release.
func (r *Reports) Of(ref *choirv1.ReleaseRef, now time.Time) (out []*choirv1.NodeServing) {
	r.mu.Lock()
	defer r.mu.Unlock()
	t := r.byModel[ref.GetModel()]
	if t == nil || t.version != ref.GetVersion() {
		return nil
	}
	for node, x := range t.byNode {
		out = append(out, &choirv1.NodeServing{Node: node, Serving: x.serving,
			AgoMs: uint64(max(0, now.Sub(x.at)) / time.Millisecond)})
	}
	return out
}

// maxCount limits each number in a report, so that sums over all nodes cannot overflow.
const maxCount = 1 << 40

// plausible reports whether the numbers in a report are in range and consistent with each other.
func plausible(x *choirv1.Serving) bool {
	var answers int64
	for _, n := range x.Latency {
		if n < 0 || n > maxCount {
			return false
		}
		answers += n
	}
	return len(x.Latency) <= latency.NumBuckets && x.Requests >= 0 && x.Requests <= maxCount &&
		x.Failed >= 0 && answers == x.Requests-x.Failed &&
		x.Examples >= 0 && x.Examples <= maxCount>>20 &&
		x.Correct >= 0 && x.Correct <= x.Examples &&
		x.Loss >= 0 && x.Loss <= maxCount
}

// lastReports returns the latest report of each node.
func lastReports(reports []*choirv1.NodeServing) map[string]*choirv1.NodeServing {
	last := map[string]*choirv1.NodeServing{}
	for _, x := range reports {
		if old := last[x.Node]; old == nil || x.AgoMs < old.AgoMs {
			last[x.Node] = x
		}
	}
	return last
}

// Sum adds up the latest reports of the nodes that serve the given release.
func Sum(reports []*choirv1.NodeServing, version uint64) *choirv1.ServingSum {
	sum, times, outcomeNodes := &choirv1.ServingSum{}, make([]int64, latency.NumBuckets), 0
	for _, x := range lastReports(reports) {
		own := x.Serving
		if own.GetVersion() != version {
			continue
		}
		sum.Nodes++
		sum.Requests += own.Requests
		sum.Failed += own.Failed
		for i, n := range own.Latency[:min(len(own.Latency), len(times))] {
			times[i] += n
		}
		if own.Examples > 0 {
			outcomeNodes++
		}
		sum.Examples += own.Examples
		sum.Correct += own.Correct
		sum.Loss += own.Loss
	}
	// Too few nodes have received feedback, so the totals would reveal a single node's accuracy.
	// Omit them.
	if outcomeNodes < minOutcomeNodes {
		sum.Examples, sum.Correct, sum.Loss = 0, 0, 0
	}
	sum.LatencyUs = uint64(latency.Percentile(times, latencyPercentile) / time.Microsecond)
	return sum
}
