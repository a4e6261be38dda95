package presence

import (
	"maps"
	"sync"
	"time"

	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"
)

// responseTimes records how long each node took to send its last update for a job, measured from
// the opening of the round. For masked rounds it records the response time of each step.
type responseTimes struct {
	mu    sync.Mutex // guards byJob
	byJob map[string]map[responseKey]time.Duration
}

// timedStep is the key under which response times are recorded: a job, a kind of round and a
// protocol step. Each kind of round is timed separately because, for example, computing statistics
// and training take different amounts of time.
type timedStep struct {
	job  string
	kind choirv1.RoundKind
	step choirv1.Step
}

type responseKey struct {
	timedStep
	node string
}

// note records the response time of the given nodes and deletes the entries of jobs that have
// ended.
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

// recordTimeout is called when a round has stopped waiting for some nodes. It raises their recorded
// response times to the time that the round waited. A node that has become slower thus gets more
// time in the next round.
func (p *responseTimes) recordTimeout(step timedStep, nodes []string, waited time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, node := range nodes {
		if needed, known := p.byJob[step.job][responseKey{step, node}]; known {
			p.byJob[step.job][responseKey{step, node}] = max(needed, waited)
		}
	}
}

// waitLimit returns how long a round waits for the given nodes, measured from when the round
// opened. The limit is the slowest node's last response time multiplied by waitFactor, but at most
// `duration`. If any node's response time is unknown, the limit is `duration`.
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

// of returns a node's last response time for the given step, or 0 if it is unknown.
func (p *responseTimes) of(step timedStep, node string) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.byJob[step.job][responseKey{step, node}]
}
