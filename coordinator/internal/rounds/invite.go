package rounds

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"choir.example/coordinator/internal/presence"
	"choir.example/internal/reasons"
	"choir.example/internal/reasons/reasonpb"
	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"
)

const (
	// defaultPresentPercent is the default percentage of the recently seen nodes that must be
	// online before a round opens. It applies only to rounds without a goal (a target number of
	// updates).
	defaultPresentPercent = 50
	DefaultSeenWindow     = state.DefaultSeen // default for SeenWindow
)

// SeenWindow returns how long a job treats a node as recently seen after the node's last call. This
// matters if the job sets no goal (target number of updates). A round then opens only when a
// percentage of the recently seen nodes is online.
func SeenWindow(job *choirv1.JobSpec) time.Duration {
	return cmp.Or(time.Duration(job.SeenMs)*time.Millisecond, DefaultSeenWindow)
}

// selection describes the nodes that are available for a job's next round.
type selection struct {
	free []string // nodes that can be invited now, sorted by name
	need int      // need is the number of nodes that must be available for the round to open.
	// `coming` is the number of offline nodes that are expected to connect shortly, because they
	// participated in the last round or because the job has only just started.
	coming int
	// `seen` counts the recently seen nodes that are able to participate, including those that are
	// offline now.
	seen     int
	excluded []*choirv1.NodeDecline
	// `preparing` counts the online nodes that are still fetching the job's text encoder or
	// encoding their texts. `ready` counts the nodes that could be invited.
	preparing, ready int
	unevaluated      bool // see awaitsEvaluations
}

// enough reports whether enough nodes are available to open a round. It requires at least n.need
// nodes. If more nodes are expected to connect, it also returns false until the round's goal can be
// met or the job's wait time is over. `waited` is how long the round has waited for nodes so far.
func (n *selection) enough(job *choirv1.JobSpec, waited time.Duration) bool {
	full := job.Goal > 0 && len(n.free) >= int(job.Goal)
	return len(n.free) >= n.need && !n.unevaluated &&
		(full || n.coming == 0 || waited >= time.Duration(job.WaitMs)*time.Millisecond)
}

// selection determines which of a job's eligible nodes can be invited to its next round, which are
// expected shortly, and which are excluded.
func (rs *Rounds) selection(
	s *state.State, j *state.Job, job *choirv1.JobSpec, key *choirv1.RoundKey, all presence.Statuses,
	waited time.Duration,
) selection {
	out := selection{need: max(fewestNodes(j, job), awaitedParties(j))}
	barred := barredSuccessors(s, j)
	omitted := omittedFromCohort(j, all)
	eligible := slices.DeleteFunc(rs.eligible(s, j, job, key),
		func(n string) bool { return barred[n] || omitted[n] })
	last, tried := j.LastClosed(), failedEarlier(j, key.Round)
	// `again` lists the available nodes that sent no update in an earlier attempt at this round.
	// They are reinvited only after a delay, and normally only if the round needs them.
	var again []string
	for _, name := range eligible {
		one, known := all[name]
		if reason := exclusionReason(job, one); known && reason != nil {
			if one.Present() {
				out.excluded = append(out.excluded, presence.NodeDecline(name, reason))
			}
			if one.Present() && isPreparing(j, one) {
				out.preparing++
				out.seen++
			}
			continue
		}
		if known && one.Ago <= max(SeenWindow(job), presence.Window) {
			out.seen++
		}
		switch {
		case !all.Present(name):
			// A node that misses the first round after a regrouping may be left without a set.
			regrouped := len(j.Fixed) == 0 && len(j.Former) > 0
			if isExpectedSoon(last, name, known, waited) || regrouped && known {
				out.coming++
			}
		// The node is still working on an earlier task of this job, so it cannot be invited yet.
		case one.Working == job.Name:
			if j.Current().Adopted() && key.Attempt > j.Past+1 && waited < presence.MoveTime {
				// The node's task belongs to an attempt that has just failed. The node will be
				// available as soon as it is notified of the failure.
				out.coming++
			}
		case tried[name]:
			again = append(again, name)
		default:
			out.free = append(out.free, name)
		}
	}
	out.ready = len(out.free) + len(again)
	switch {
	// In an experiment, Config.Available selects the nodes for each round, and the round waits for
	// all of them.
	case rs.Config.Available != nil:
		out.need = max(out.need, len(eligible))
	case job.Goal == 0:
		out.need = max(out.need, requiredPresent(job, out.seen))
	}
	whole := countInWholeGroups(j, out.free, func(string) bool { return true })
	// The last attempt may have failed only because some nodes were still preparing the job's text
	// encoder. In that case, invite those nodes again even if enough others are available.
	prepared := j.Forgiven+1 == key.Attempt && len(state.EncoderBlobs(job)) > 0
	// An experiment fixes the nodes of each round, so waiting would not complete a set.
	unevaluated := func() bool {
		return rs.Config.Available == nil && awaitsEvaluations(s, j, out.free)
	}
	if (len(out.free) < out.need || whole < int(job.MinimumCohort) || prepared || unevaluated()) &&
		waited >= retryDelay(j, key.Attempt-j.Past) {
		out.free = append(out.free, again...)
		slices.Sort(out.free)
	}
	out.unevaluated = unevaluated()
	return out
}

// countInWholeGroups returns how many of the given nodes a job's next round could use. The nodes
// must be sorted. Only nodes for which `able` returns true are considered.
//
// If the round requires complete fixed sets, a node is counted only if all members of its set are
// available. Nodes that belong to no set are counted if there are enough of them to form a new set.
func countInWholeGroups(j *state.Job, nodes []string, able func(node string) bool) int {
	return countInWhole(nextWholeSets(j), j.SmallestSet(), nodes, able)
}

// countInWhole is like countInWholeGroups but takes the fixed sets and the minimum size of a new
// set as arguments.
func countInWhole(fixed [][]string, smallest int, nodes []string, able func(string) bool) (n int) {
	there := func(node string) bool {
		_, listed := slices.BinarySearch(nodes, node)
		return listed && able(node)
	}
	newcomers := len(slices.DeleteFunc(slices.Clone(nodes), func(n string) bool { return !able(n) }))
	for _, group := range fixed {
		_, present := partition(slices.Clone(group), there)
		newcomers -= len(present)
		if len(present) == len(group) {
			n += len(group)
		}
	}
	if len(fixed) > 0 && newcomers < smallest {
		return n
	}
	return n + newcomers
}

// retryDelay returns how long the leader waits before it reinvites the nodes that sent no update in
// an earlier attempt. The delay gives other nodes time to become available. It grows with each
// attempt, up to 100 seconds. The limit is 15 minutes for a round that requires complete fixed
// sets or all parties, because such a round is retried indefinitely.
func retryDelay(j *state.Job, attempt uint32) time.Duration {
	n := time.Duration(min(attempt, 20))
	if len(nextWholeSets(j)) > 0 || awaitedParties(j) > 0 {
		n = time.Duration(min(attempt, 60))
	}
	return n * n * 250 * time.Millisecond
}

// requiredPresent returns how many nodes must be online to open a round that has no goal (target
// number of updates). The result is a percentage of `seen`, the number of recently seen nodes.
func requiredPresent(job *choirv1.JobSpec, seen int) int {
	return (seen*int(cmp.Or(job.PresentPercent, defaultPresentPercent)) + 99) / 100
}

// exclusionReason returns the reason why a node cannot be invited to a job even if it is online. It
// returns nil if the node can be invited.
func exclusionReason(job *choirv1.JobSpec, one presence.Status) *reasons.Reason {
	if err := CheckProtocol(job.Protocol, one.Protocol); err != nil {
		return reasons.Plain(err.Error())
	}
	return one.Unfit
}

// failedEarlier returns the nodes that sent no update in an abandoned attempt at the given round.
// It ignores attempts that were made before the federation was restored from a backup.
func failedEarlier(j *state.Job, number uint64) map[string]bool {
	tried := map[string]bool{}
	for _, r := range slices.Backward(j.Rounds) {
		if r.Number != number || r.Phase != state.PhaseAbandoned || r.Attempt <= j.Past {
			break
		}
		// This attempt used secure aggregation keys that were prepared during the previous round,
		// and those keys may have caused the failure. Do not treat its nodes as failed, so that
		// they can retry with fresh keys.
		if r.Adopted() {
			break
		}
		whole := len(j.WholeIn(r.Kind, r.Number)) > 0
		for _, name := range r.Cohort {
			// A round that requires complete fixed sets is retried indefinitely, so it needs a
			// delay between attempts. Only failed nodes cause that delay. So if the attempt failed
			// after collecting the updates, count all of its nodes as failed.
			if _, counted := r.Accepted[name]; !counted || whole && r.CutAt > 0 {
				tried[name] = true
			}
		}
	}
	return tried
}

// isExpectedSoon reports whether an offline node is likely to connect shortly. A node that
// participated in the last round may be switching over from a failed coordinator. Before the job's
// first round, a node that has never been seen may be starting up.
func isExpectedSoon(last *state.Round, node string, known bool, waited time.Duration) bool {
	if last == nil {
		return !known
	}
	_, counted := last.Accepted[node]
	return counted && waited < presence.MoveTime
}

// logExcluded logs which nodes a job excludes and why, whenever that changes.
func (rs *Rounds) logExcluded(s *state.State, job string, nodes []*choirv1.NodeDecline) {
	var texts []string
	for _, n := range nodes[:min(len(nodes), presence.MaxDeclines)] {
		texts = append(texts, n.Node+": "+reasonpb.Of(n).String())
	}
	text := strings.Join(texts, "; ")
	rs.mu.Lock()
	maps.DeleteFunc(rs.leftOut, func(name, _ string) bool { return s.Jobs[name] == nil })
	same := rs.leftOut[job] == text
	rs.leftOut[job] = text
	rs.mu.Unlock()
	if !same && text != "" {
		rs.Config.Log.Info("some nodes are excluded from a job",
			"job", job, "nodes", len(nodes), "why", text)
	}
}

// bitmap returns a bit set in which bit i is 1 if `names` contains roster[i]. `names` must be
// sorted.
func bitmap(roster, names []string) []byte {
	out := make([]byte, (len(roster)+7)/8)
	for i, name := range roster {
		if _, marked := slices.BinarySearch(names, name); marked {
			out[i/8] |= 1 << (i % 8)
		}
	}
	return out
}

// survey collects the status of the nodes from all coordinators for a job's next round.
func (rs *Rounds) survey(
	ctx context.Context, s *state.State, j *state.Job, job *choirv1.JobSpec,
) presence.Statuses {
	if j.Declared().Devices {
		return rs.presence.Survey(ctx, s, j.Name, 0)
	}
	within := SeenWindow(job)
	if j.LastClosed() == nil {
		// Before its first round, a job waits briefly for nodes that have never connected. Include
		// nodes that were last seen long ago, so that they are not mistaken for such new nodes.
		within = presence.Retention
	}
	return rs.presence.Survey(ctx, s, j.Name, within)
}
