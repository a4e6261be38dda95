package inference

import (
	"maps"
	"slices"
	"sync"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/internal/telemetry/latency"
	"choir.example/model"
)

// Serving holds the statistics of a model's served release during a canary rollout. The values are
// totals since the node learnt of the canary. The node reports these totals to the coordinators,
// but never individual predictions.
type Serving struct {
	Model    string `json:"model"`
	Canary   uint64 `json:"canary"`   // version of the canary release
	Version  uint64 `json:"version"`  // version that this node serves
	Requests int64  `json:"requests"` // prediction requests, including failed ones
	Failed   int64  `json:"failed"`   // requests that returned an error
	// Latency is a histogram of the response times of successful requests, indexed by
	// latency.Bucket.
	Latency []int64 `json:"latency"`
	// Examples is the number of predictions that have received feedback, and Correct is how many of
	// them were correct. Loss is their total cross entropy in units of 2^-20 nats.
	Examples int64 `json:"examples"`
	Correct  int64 `json:"correct"`
	Loss     int64 `json:"loss"`
}

// minFeedbackBatch is the number of prediction outcomes that must accumulate before they are added
// to the totals that the node reports. Otherwise, someone could compare two reports to learn
// whether a single prediction was correct.
const minFeedbackBatch = 10

// servingStats collects Serving statistics for the models that have a canary.
type servingStats struct {
	mu      sync.Mutex // guards byModel
	byModel map[string]*servingCounter
}

// servingCounter holds the statistics that the node reports for a model during a canary rollout.
// Recent prediction outcomes are kept separately until there are minFeedbackBatch of them.
type servingCounter struct {
	Serving
	recent model.Evaluation
}

// Measure starts collecting statistics for the models in canaries, which maps model names to canary
// versions. It discards the statistics of all other models. A new canary version resets a model's
// statistics.
func (s *Server) Measure(canaries map[string]uint64) {
	v := &s.stats
	v.mu.Lock()
	defer v.mu.Unlock()
	next := map[string]*servingCounter{}
	for name, canary := range canaries {
		release, ok := s.models()[name]
		if !ok {
			continue
		}
		if next[name] = v.byModel[name]; next[name] == nil || next[name].Canary != canary {
			next[name] = newServingCounter(release, canary)
		}
	}
	v.byModel = next
}

func newServingCounter(r *release, canary uint64) *servingCounter {
	return &servingCounter{Serving: Serving{Model: r.model.Name, Canary: canary, Version: r.version,
		Latency: make([]int64, latency.NumBuckets)}}
}

// Servings returns the canary statistics of the models that were passed to Measure, sorted by model
// name.
func (s *Server) Servings() []Serving {
	out, models := []Serving{}, s.models()
	for _, name := range slices.Sorted(maps.Keys(models)) {
		s.stats.count(models[name], func(c *servingCounter) {
			one := c.Serving
			one.Latency = slices.Clone(one.Latency)
			out = append(out, one)
		})
	}
	return out
}

// count calls `add` to update the canary statistics of release r. Each model has statistics for
// only one release. If that release is older than r, count resets the statistics first. If it is
// newer, or the model has no statistics, count does nothing.
func (v *servingStats) count(r *release, add func(*servingCounter)) {
	v.mu.Lock()
	defer v.mu.Unlock()
	c := v.byModel[r.model.Name]
	if c == nil || r.version < c.Version {
		return
	}
	if r.version > c.Version {
		c = newServingCounter(r, c.Canary)
		v.byModel[r.model.Name] = c
	}
	add(c)
}

func (v *servingStats) recordLatency(r *release, took time.Duration) {
	v.count(r, func(c *servingCounter) {
		c.Requests++
		c.Latency[latency.Bucket(took)]++
	})
}

func (v *servingStats) recordFailure(r *release) {
	v.count(r, func(c *servingCounter) {
		c.Requests++
		c.Failed++
	})
}

// recordOutcomes evaluates the release on rows whose outcomes are now known, and adds the result to
// its statistics.
func (v *servingStats) recordOutcomes(r *release, rows []schemas.Row) {
	wanted := false
	v.count(r, func(*servingCounter) { wanted = true })
	// A basket recommender's outcomes come from the node's live metrics instead.
	if !wanted || r.model.Problem().UsesLog() {
		return
	}
	rows, _, err := r.encoded(rows)
	if err != nil {
		// The texts cannot be encoded, usually because the text encoder is still being downloaded.
		// Omit these outcomes from the statistics.
		return
	}
	e := r.predictor.Evaluate(r.model.Statistics.Matrix(rows))
	v.count(r, func(c *servingCounter) {
		c.recent.Add(e)
		if c.recent.Examples < minFeedbackBatch {
			return
		}
		c.Examples += c.recent.Examples
		c.Correct += c.recent.Correct
		c.Loss += c.recent.Loss
		c.recent = model.Evaluation{}
	})
}
