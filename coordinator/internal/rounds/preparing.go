package rounds

import (
	"context"
	"slices"
	"sync"
	"time"

	"choir.example/coordinator/internal/attempt"
	"choir.example/coordinator/internal/presence"
	"choir.example/coordinator/state"
	"choir.example/internal/reasons"
)

// A node learns of a job's encoder from its first task. It declines that, and says in its polls
// that it prepares, until it has the encoder and its texts are encoded. Rounds take moments, so
// without waiting the fastest nodes would train the model alone.

const (
	// preparingWait is how long a job waits for all nodes that prepare. Afterwards they count as
	// absent ones do.
	preparingWait = 10 * time.Minute
	// A job waits only while one node in so many prepares, so that newcomers do not stop a large fleet.
	preparingShare = 10
)

// preparations remembers since when nodes prepare for each job. The zero value is ready.
type preparations struct {
	mu    sync.Mutex // guards since
	since map[string]time.Time
}

// shouldWait reports whether a job's next round waits for the nodes that prepare.
func (p *preparations) shouldWait(job string, nodes selection, now time.Time) bool {
	if nodes.preparing == 0 {
		p.forget(job)
		return false
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.since == nil {
		p.since = map[string]time.Time{}
	}
	if _, known := p.since[job]; !known {
		p.since[job] = now
	}
	return now.Sub(p.since[job]) < preparingWait &&
		nodes.preparing*preparingShare >= nodes.preparing+nodes.ready
}

func (p *preparations) forget(job string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.since, job)
}

// isPreparing reports whether a node is about to take part in a job with an encoder.
func isPreparing(j *state.Job, one presence.Status) bool {
	return one.Preparing && one.Unfit != nil && len(state.EncoderBlobs(j.MustSpec())) > 0
}

// invitedPreparingNodes reports whether an attempt is forgiven, because invited nodes were not
// ready. An honest node is invited in vain once; a lying one must not keep the job from failing.
func (rs *Rounds) invitedPreparingNodes(
	ctx context.Context, s *state.State, j *state.Job, r *state.Round,
) bool {
	spec := j.MustSpec()
	if r.Phase != state.PhaseOpen || int(r.Attempt-j.Past) > len(s.Nodes) ||
		len(state.EncoderBlobs(spec)) == 0 {
		return false
	}
	// A node that is ready by now no longer says so in its polls.
	all, why := rs.survey(ctx, s, j, spec), rs.presence.Declined(ctx, s, attempt.Of(r.Key(j.Name)))
	return slices.ContainsFunc(r.Cohort, func(node string) bool {
		return all[node].Preparing || why[node].Is(reasons.FetchesEncoder) ||
			why[node].Is(reasons.EncodesTexts)
	})
}
