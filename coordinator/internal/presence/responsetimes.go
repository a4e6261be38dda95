package presence

import (
	"maps"
	"sync"
	"time"

	"choir.example/coordinator/state"
	choirv1 "choir.example/proto/choir/v1"
)

// responseTimes records how long each node needed for its last update of a job, from the opening of
// the round; in masked rounds, for its answer to each step.
type responseTimes struct {
	mu    sync.Mutex // guards byJob
	byJob map[string]map[responseKey]time.Duration
}

// timedStep names a step of one kind of round, as statistics take another time than training.
type timedStep struct {
	job  string
	kind choirv1.RoundKind
	step choirv1.Step
}

type responseKey struct {
	timedStep
	node string
}

// note records the response time of some nodes, and forgets ended jobs.
func (p *responseTimes) note(s *state.State, step timedStep, nodes []string, needed time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	maps.DeleteFunc(p.byJob,
		func(name string, _ map[responseKey]time.Duration) bool {
			return s.Jobs[name] == nil || s.Jobs[name].Ended()
		})
	if p.byJob == nil {
		p.byJob = map[string]map[responseKey]time.Duration{}
	}
	if p.byJob[step.job] == nil {
		p.byJob[step.job] = map[responseKey]time.Duration{}
	}
	for _, node := range nodes {
		p.byJob[step.job][responseKey{step, node}] = needed
	}
}

// recordTimeout raises the response times of nodes that a round stopped waiting for, so that a node
// that has become slower gets a longer chance next time.
func (p *responseTimes) recordTimeout(step timedStep, nodes []string, waited time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, node := range nodes {
		if needed, known := p.byJob[step.job][responseKey{step, node}]; known {
			p.byJob[step.job][responseKey{step, node}] = max(needed, waited)
		}
	}
}

// waitLimit returns how long a round waits for nodes, from its opening: a few times the slowest
// one's last response time, and at most the round's duration. It returns the duration if a node's
// response time is unknown.
func (p *responseTimes) waitLimit(
	step timedStep, nodes []string, duration time.Duration,
) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	limit := minWait
	for _, node := range nodes {
		needed, known := p.byJob[step.job][responseKey{step, node}]
		if !known {
			return duration
		}
		limit = max(limit, waitFactor*needed)
	}
	return min(limit, duration)
}

// of returns a node's last response time, 0 if it is unknown.
func (p *responseTimes) of(step timedStep, node string) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.byJob[step.job][responseKey{step, node}]
}
