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

// Serving says how the release in use of a model does. The numbers are sums since the node heard
// that some nodes got a newer release first, a canary. They are all that leaves the node about its
// predictions.
type Serving struct {
	Model    string  `json:"model"`
	Canary   uint64  `json:"canary"`   // version that some nodes got first
	Version  uint64  `json:"version"`  // in use here
	Requests int64   `json:"requests"` // for predictions, with the failed ones
	Failed   int64   `json:"failed"`   // answered with an error
	Latency  []int64 `json:"latency"`  // number of answers by latency.Bucket
	// predictions whose outcome came as feedback, correct ones, and the sum of their cross entropies
	// in units of 2^-20 nat
	Examples int64 `json:"examples"`
	Correct  int64 `json:"correct"`
	Loss     int64 `json:"loss"`
}

// minFeedbackBatch is the smallest number of outcomes that are added to Serving at a time. So
// nobody learns from two reports whether one prediction was right.
const minFeedbackBatch = 10

// servingStats counts how the releases of some models do.
type servingStats struct {
	mu      sync.Mutex // guards byModel
	byModel map[string]*servingCounter
}

// servingCounter is a Serving with the outcomes that are not added to it yet.
type servingCounter struct {
	Serving
	recent model.Evaluation
}

// Measure counts how the releases of these models do from now on, and forgets all others. canaries
// has the version that some nodes got first, by model. A new one starts the sums anew.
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

// Servings returns what Measure has counted, sorted by model.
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

// count calls add with the sums of a release if they are wanted. A newer release of the model
// starts them anew.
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

// recordOutcomes predicts rows again whose outcome is known by now, and counts how right that was.
func (v *servingStats) recordOutcomes(r *release, rows []schemas.Row) {
	wanted := false
	v.count(r, func(*servingCounter) { wanted = true })
	if !wanted {
		return
	}
	rows, _, err := r.encoded(rows)
	if err != nil { // the encoder is on its way, and these outcomes do not count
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
