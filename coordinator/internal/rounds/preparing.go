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

// A node learns about a job's text encoder from its first task. It declines that task, and reports
// in its polls that it is preparing until it has fetched the encoder and encoded its texts. Rounds
// are short, so if the job did not wait, only the fastest nodes would train the model.

const (
	// preparingWait is how long a job waits for preparing nodes. After that, they are treated as
	// absent.
	preparingWait = 10 * time.Minute
	// A job waits only while at least 1/preparingShare of its nodes are preparing, so that a few
	// new nodes do not stall a large fleet.
	preparingShare = 10
)

// preparations records when nodes started preparing for each job. The zero value is ready to use.
type preparations struct {
	mu    sync.Mutex // guards since
	since map[string]time.Time
}

// shouldWait reports whether a job's next round should wait for preparing nodes.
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

// isPreparing reports whether a node is still fetching a job's encoder or encoding its texts.
func isPreparing(j *state.Job, one presence.Status) bool {
	return one.Preparing && one.Unfit != nil && len(state.EncoderBlobs(j.MustSpec())) > 0
}

// invitedPreparingNodes reports whether an attempt invited nodes that were still preparing. Such an
// attempt does not count as a failure. The number of these attempts is limited, so that a Byzantine
// node cannot keep the job from failing forever. An honest node causes at most one.
func (rs *Rounds) invitedPreparingNodes(
	ctx context.Context, s *state.State, j *state.Job, r *state.Round,
) bool {
	spec := j.MustSpec()
	if r.Phase != state.PhaseOpen || int(r.Attempt-j.Past) > len(s.Nodes) ||
		len(state.EncoderBlobs(spec)) == 0 {
		return false
	}
	// Check the declines too, because a node that has since become ready no longer reports that it
	// is preparing.
	all, why := rs.survey(ctx, s, j, spec), rs.presence.Declined(ctx, s, attempt.Of(r.Key(j.Name)))
	return slices.ContainsFunc(r.Cohort, func(node string) bool {
		return all[node].Preparing || why[node].Is(reasons.FetchesEncoder) ||
			why[node].Is(reasons.EncodesTexts)
	})
}
