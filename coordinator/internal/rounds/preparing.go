package rounds

import (
	"context"
	"slices"
	"sync"
	"time"

	"choir.example/coordinator/internal/attempt"
	"choir.example/coordinator/internal/presence"
	"choir.example/internal/reasons"
	"choir.example/internal/state"
)

// A node learns that a job needs a text encoder when it receives the job's first task. It declines
// that task, fetches the encoder and encodes its texts. Until it has finished, it reports in its
// polls that it is "preparing". The job waits for such nodes. Rounds are short, so otherwise only
// the fastest nodes would train the model.

const (
	// preparingWait is how long a job waits for nodes that are still fetching its text encoder or
	// encoding their texts. After that, rounds open without them.
	preparingWait = 10 * time.Minute
	// preparingShare prevents a few new nodes from stalling a large fleet. A job waits for nodes to
	// prepare its text encoder only if the fraction of nodes that are still preparing is at least
	// 1/preparingShare.
	preparingShare = 10
)

// preparations records when each job's nodes started to fetch its text encoder and encode their
// texts. The zero value is ready to use.
type preparations struct {
	mu    sync.Mutex // guards since
	since map[string]time.Time
}

// shouldWait reports whether a job's next round should wait for nodes that are still fetching the
// job's text encoder or encoding their texts.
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

// invitedPreparingNodes reports whether a failed attempt invited nodes that were still preparing
// the job's text encoder. Such an attempt does not count towards max_attempts.
//
// The number of these uncounted attempts is limited to the number of nodes. An honest node causes
// at most one, but a Byzantine node could claim to be preparing forever.
func (rs *Rounds) invitedPreparingNodes(
	ctx context.Context, s *state.State, j *state.Job, r *state.Round,
) bool {
	spec := j.MustSpec()
	if r.Phase != state.PhaseOpen || int(r.Attempt-j.Past) > len(s.Nodes) ||
		len(state.EncoderBlobs(spec)) == 0 {
		return false
	}
	// Check each node's current status, and also its reason for declining the attempt. The status
	// alone would miss a node that declined in order to prepare the text encoder and has since
	// finished.
	all, why := rs.survey(ctx, s, j, spec), rs.presence.Declined(ctx, s, attempt.Of(r.Key(j.Name)))
	return slices.ContainsFunc(r.Cohort, func(node string) bool {
		return all[node].Preparing || why[node].Is(reasons.FetchesEncoder) ||
			why[node].Is(reasons.EncodesTexts)
	})
}
