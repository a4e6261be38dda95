package coordinator

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strconv"
	"time"

	"choir.example/coordinator/internal/attempt"
	"choir.example/coordinator/internal/canary"
	"choir.example/coordinator/internal/monitor"
	"choir.example/coordinator/internal/presence"
	"choir.example/coordinator/internal/rounds"
	"choir.example/internal/protocol"
	"choir.example/internal/protocol/device"
	"choir.example/internal/rpc"
	"choir.example/internal/state"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// Poll is a long poll: it blocks until the node has a task or something to fetch, or until the
// requested wait time has passed.
func (c nodesService) Poll(
	ctx context.Context, req *choirv1.PollRequest,
) (*choirv1.PollReply, error) {
	node := caller(ctx).Name
	defer c.presence.BeginPoll(ctx, node, req)()
	expires := caller(ctx).Certificate.NotAfter
	if err := checkNodeFloor(node, protocol.Of(req.Protocol)); err != nil {
		// Record the refused poll, so that the status can name the node.
		c.presence.NoteReport(ctx, node, req.Report, expires)
		return nil, err
	}
	if device.IsName(node) {
		// A device's live metrics and value proposals would describe one person.
		req.Condition, req.Serving = nil, nil
	}
	c.presence.NoteCondition(ctx, node, req)
	c.presence.NoteReport(ctx, node, req.Report, expires)
	c.canaries.Record(c.replica.State(), node, req.Serving, c.deps.Now())
	if len(req.Declined) > 0 {
		// The node has declined some tasks. First store any error output from its external trainer,
		// and only then record the declines. Recording a decline may end the round, and the output
		// should be available by then.
		c.presence.NoteTrainerFailures(c.replica.State(), node, req.Declined)
		c.rounds.NoteDeclines(c.replica.State(), node, req.Declined)
	}
	call := ctx // Unlike ctx below, it does not end with the wait time.
	ctx, cancel := context.WithTimeout(ctx,
		time.Duration(min(req.WaitMs, uint64(presence.MaxPoll/time.Millisecond)))*time.Millisecond)
	defer cancel()
	for {
		freshnessChanged, staleErr := c.freshness.status()
		if staleErr != nil {
			return nil, status.Errorf(codes.Unavailable, "poll: %v", staleErr)
		}
		roundsChanged := c.rounds.Notifier.Changed()
		var changed <-chan struct{}
		if req.Onward {
			changed = c.replica.Changed()
		}
		s := c.replica.State()
		if req.Onward && isCounted(s, req.Working.GetKey(), node) {
			req.Onward, req.Working = false, nil
		}
		reply, err := c.pollReply(visibleTo(s, node), node, req, ctx.Err() != nil)
		if err != nil {
			return nil, status.Errorf(codes.Internal, "poll: %v", err)
		}
		if t := reply.GetTask(); t != nil {
			c.presence.NoteTask(call, node, t.Key)
		}
		// If the nodes have been assigned to new fixed sets, attach proof that the audit log
		// records this change. The poll's deadline may already have passed, so ignore it while
		// fetching the proof.
		if t := reply.GetTask(); t.GetGrouping() > 1 {
			t.Regrouping = c.attester.prove(context.WithoutCancel(ctx),
				func(held *attestedHead) (uint64, bool) { return t.Grouping, t.Grouping < held.Size })
		}
		if t := reply.GetTask(); t != nil {
			reply.TakesOnward, reply.Enclosure = true, c.inlineModel(ctx, s, t, req)
			reply.Omitted = rpc.OmitParts(t, req.Parts)
		}
		if reply != nil {
			return reply, nil
		}
		if !req.Onward || !isWantedElsewhere(s, req.Working.GetKey().GetJob(), node) {
			// Do not wake this poll on every state change. That is needed only if the node is still
			// uploading an update and another job is waiting for it. The poll can then return the
			// other job's task as soon as the update is accepted.
			changed = nil
		}
		select {
		case <-roundsChanged:
		case <-changed:
		case <-freshnessChanged:
		case <-ctx.Done():
		case <-c.stopping:
			return nil, status.Error(codes.Unavailable, "this coordinator is stopping")
		}
	}
}

// pollReply builds the reply to a node's poll. If there is nothing new for the node, it returns
// nil, and the poll keeps waiting. Once the poll's wait time has run out (`due` is true), it always
// returns a reply.
func (c nodesService) pollReply(
	s *state.State, node string, req *choirv1.PollRequest, due bool,
) (_ *choirv1.PollReply, err error) {
	reply := &choirv1.PollReply{Releases: newerReleases(s, node, req.Versions, req.Protocol),
		Over: req.Working != nil && isClosedTo(s, attempt.Of(req.Working.Key), node)}
	reply.TimeMs = c.deps.Now().UnixMilli()
	if r := c.roster.Load(); r != nil && r.Version > req.Roster {
		reply.Roster = r.encoded
	}
	roster := len(reply.Roster) > 0
	reply.Orders = orderSummary(s.Orders, node, s.Speaks())
	orders := reply.Orders.GetLast() > req.LastOrder
	if reply.Task, err = c.taskFor(s, node, req); err != nil {
		return nil, err
	}
	if reply.Task == nil && len(reply.Releases) == 0 && !reply.Over && !roster && !orders && !due {
		return nil, nil
	}
	reply.Addresses, reply.Head = c.addresses(s, reply.Task), c.ownHead(s)
	reply.Ended, reply.Officers = attemptOutcomes(s, node, req.Uncertain), s.OfficerKeys()
	reply.Canaries, reply.Forget = canary.Running(s), releasableJobs(s, req.Keeps)
	reply.Idle = idleJobs(s, req.Keeps)
	if req.HasTrainer {
		reply.NeededCode = &choirv1.NeededCode{Digests: s.NeededCode()}
	}
	reply.Rollback = slices.ContainsFunc(reply.Releases, func(ref *choirv1.ReleaseRef) bool {
		r, _ := s.Release(ref.Model, ref.Version)
		return r.From > 0
	})
	reply.Figures = monitor.WhyNoMetrics(s) == ""
	if device.IsName(node) {
		reply.Figures, reply.Canaries = false, nil
		// Without a cap, the texts are empty and give 0.
		reply.CapEpsilon, _ = strconv.ParseFloat(s.Policy.Epsilon, 64)
		reply.CapDelta, _ = strconv.ParseFloat(s.Policy.Delta, 64)
	} else {
		reply.MaskRules = monitor.MaskRules(s)
	}
	reply.ProtectedModels = monitor.ProtectedModels(s, req.Versions, reply.Releases)
	reply.Shareable = shareableFor(s, node, req.Keeps, c.deps.Now())
	reply.BusyMs = uint32(c.presence.WorstCaseLatency() / time.Millisecond)
	reply.Stay = c.gathersDevice(s, node, req)
	return reply, nil
}

// gathersDevice reports whether a running masked job could take the polling device in a new round.
func (c nodesService) gathersDevice(s *state.State, node string, req *choirv1.PollRequest) bool {
	if !device.IsName(node) || req.Resting {
		return false
	}
	for name, j := range s.Jobs {
		unfit := func(u *choirv1.Unfit) bool { return u.GetJob() == name }
		if j.Declared().MasksDevices() && !slices.ContainsFunc(req.Unfit, unfit) &&
			c.rounds.MayInviteSoon(s, j, node) {
			return true
		}
	}
	return false
}

// isCounted reports whether an attempt has accepted an update of a node.
func isCounted(s *state.State, key *choirv1.RoundKey, node string) bool {
	r := attempt.Of(key).In(s)
	if r == nil {
		return false
	}
	_, counted := r.Accepted[node]
	return counted
}

// isWantedElsewhere reports whether an open round of another job expects an update from the node.
func isWantedElsewhere(s *state.State, job, node string) bool {
	for name, j := range s.Jobs {
		if r := j.Active(); name != job && r != nil && !j.Ended() && r.Wants(node) {
			return true
		}
	}
	return false
}

// isClosedTo reports whether an attempt no longer accepts an update from the node. It returns false
// for an attempt that this replica has not seen yet.
func isClosedTo(s *state.State, key attempt.ID, node string) bool {
	j := s.Jobs[key.Job]
	gone := s.Deleted[key.Job] || j.HasDropped(key.Round) || lostByRestore(s, key) > 0
	if gone || j == nil {
		return gone
	}
	r := j.Find(key.Round, key.Number)
	return r != nil && (r.Phase != state.PhaseOpen || j.Ended() || r.Invites(node) && !r.Wants(node))
}

// maxOutcomeQueries limits how many past attempts a node may ask about in one poll, to learn
// whether they used its updates. A node asks about at most one attempt per job.
const maxOutcomeQueries = 64

// attemptOutcomes reports, for each given attempt, whether its result includes the node's update.
// It omits attempts that have not ended yet.
func attemptOutcomes(
	s *state.State, node string, keys []*choirv1.RoundKey,
) (out []*choirv1.RoundEnd) {
	for _, k := range keys[:min(len(keys), maxOutcomeQueries)] {
		if lostByRestore(s, attempt.Of(k)) > 0 {
			out = append(out, &choirv1.RoundEnd{Key: k})
			continue
		}
		j := s.Jobs[k.GetJob()]
		if j == nil {
			continue
		}
		if r := j.Find(k.Round, k.Attempt); r != nil && r.Over() {
			out = append(out, &choirv1.RoundEnd{Key: k, Closed: rounds.KeepsUpdate(r, node)})
		} else if j.HasDropped(k.Round) {
			// The round is so old that it was dropped from the job's history, so its outcome is
			// unknown.
			out = append(out, &choirv1.RoundEnd{Key: k, Closed: true, Unknown: true})
		}
	}
	return out
}

// newerReleases returns the releases that a node should download. For each model, this is the
// newest release that the node can serve. A model is omitted if the node already has that release.
func newerReleases(
	s *state.State, node string, held map[string]uint64, speaks uint32,
) []*choirv1.ReleaseRef {
	var out []*choirv1.ReleaseRef
	for _, name := range slices.Sorted(maps.Keys(s.Releases)) {
		for _, r := range slices.Backward(s.Releases[name]) {
			if protocol.Of(r.Protocol) > speaks {
				continue
			}
			// The release that this node would get has been recalled. Do not fall back to an
			// earlier release; that requires an operator to roll back.
			if r.Ends(node) {
				break
			}
			if r.Deleted || r.Withheld() != "" || !r.Gets(node) {
				continue
			}
			if r.Version > held[name] {
				out = append(out, &choirv1.ReleaseRef{Model: name, Version: r.Version})
			}
			break
		}
	}
	return out
}

// taskFor returns the task to send in a poll response. It returns nil if there is no task, or if
// the node is outside its training hours, shutting down or already working.
func (c nodesService) taskFor(
	s *state.State, node string, req *choirv1.PollRequest,
) (*choirv1.Task, error) {
	if req.Resting || req.Leaving || req.Working != nil {
		return nil, nil
	}
	return c.task(s, node, req.Protocol, append(req.Finished, req.Done))
}

// task returns the node's next task, or nil if there is none. An open round is a task for the node
// if all of the following are true:
//
//   - The round invites the node.
//   - It has not counted an update from the node.
//   - It is later than the last round that the node finished for that job.
//
// If several jobs have a task, the job that the node worked on least recently comes first. If the
// node's protocol version is too old for a job, a decline is recorded on the node's behalf.
func (c nodesService) task(
	s *state.State, node string, speaks uint32, finished []*choirv1.RoundKey,
) (*choirv1.Task, error) {
	for _, name := range leastRecentlyServed(s.Jobs, finished) {
		j := s.Jobs[name]
		r := j.Active()
		if j.Ended() || r == nil || r.BelowFloor() || !r.Wants(node) {
			continue
		}
		done := func(k *choirv1.RoundKey) bool { return k.GetJob() == name && !isLaterAttempt(r, k) }
		if _, counted := r.Accepted[node]; counted || slices.ContainsFunc(finished, done) {
			continue
		}
		t := rounds.TaskOf(s, j, r)
		if err := rounds.CheckProtocol(max(t.Job.Protocol, r.NodeProtocol), speaks); err != nil {
			c.presence.Declines.Note(s, node, []*choirv1.Decline{{Key: t.Key, Reason: err.Error()}})
			continue
		}
		var err error
		if t.Tiles, err = c.rounds.EncodedTiles(j, r); err != nil {
			continue // the leader starts another attempt if no coordinator can load the tiles
		}
		t.Keys, t.RemainingMs = epochKeys(s, r), c.rounds.RemainingMs(t.Job, t.Key)
		t.Protocol, t.Grouped = min(speaks, r.Protocol), rounds.IsGrouped(r)
		if r.Masks != nil && !device.IsName(node) {
			t.LastReplacement = lastReplacement(s).Index
		}
		t.Next = c.rounds.Next(s, name, r)
		// Give the node the full round duration, no matter when the round opened. This masked round
		// forms new groups, so each step of its protocol has a separate deadline.
		if t.Grouped && !r.Adopted() {
			t.RemainingMs = max(t.Job.DurationMs, t.Job.LongestMs)
		}
		return t, nil
	}
	return nil, nil
}

// leastRecentlyServed returns the job names, sorted by when the node last finished a task for each
// job, and then by name. Jobs that the node has never worked on come first.
func leastRecentlyServed(jobs map[string]*state.Job, finished []*choirv1.RoundKey) []string {
	last := map[string]int{}
	// The finished tasks are ordered from oldest to newest, so a higher index means more recent.
	for i, k := range finished {
		last[k.GetJob()] = i + 1
	}
	return slices.SortedFunc(maps.Keys(jobs),
		func(a, b string) int { return cmp.Or(cmp.Compare(last[a], last[b]), cmp.Compare(a, b)) })
}

// isLaterAttempt reports whether attempt r comes after done, an attempt that a node has finished.
// Round numbers alone cannot decide this, because restoring the federation from a backup can set
// them back. An attempt from after a restore therefore always counts as later than one from before
// it.
func isLaterAttempt(r *state.Round, done *choirv1.RoundKey) bool {
	if now, then := audit.RestoreOf(r.Attempt), audit.RestoreOf(done.Attempt); now != then {
		return now > then
	}
	return r.Number > done.Round || r.Number == done.Round && r.Attempt > done.Attempt
}

// epochKeys returns the keys to which nodes encrypt their updates in a round.
func epochKeys(s *state.State, r *state.Round) []*choirv1.EpochKey {
	var out []*choirv1.EpochKey
	for _, k := range s.RoundKeys(r) {
		out = append(out, &choirv1.EpochKey{
			Coordinator: k.Coordinator, Epoch: k.Epoch, Recipient: k.Recipient, Signature: k.Signature,
			Chain: k.Chain,
		})
	}
	return out
}

// addresses returns the addresses of the coordinators to which a node may upload its update, least
// loaded first. Coordinators with an unknown load come last, in name order. A coordinator is
// omitted if it joined after the task's round opened, because it cannot decrypt that round's
// updates.
func (c nodesService) addresses(s *state.State, task *choirv1.Task) []*choirv1.UploadAddress {
	var out []*choirv1.UploadAddress
	listed := map[string]bool{}
	for _, m := range c.members.ByLoad() {
		if v, ok := s.Coordinator(m.Name); ok && !listed[m.Name] {
			listed[m.Name] = true
			out = append(out, &choirv1.UploadAddress{Name: v.Name, Address: v.Address})
		}
	}
	for _, v := range s.Coordinators {
		if !listed[v.Name] {
			out = append(out, &choirv1.UploadAddress{Name: v.Name, Address: v.Address})
		}
	}
	if task != nil {
		out = slices.DeleteFunc(out, func(a *choirv1.UploadAddress) bool {
			return !slices.ContainsFunc(task.Keys,
				func(k *choirv1.EpochKey) bool { return k.Coordinator == a.Name })
		})
	}
	return out
}

// idleJobs returns those of a node's jobs that have no run in progress.
func idleJobs(s *state.State, jobs []string) (idle []string) {
	for _, name := range jobs[:min(len(jobs), maxOutcomeQueries)] {
		j := s.Jobs[name]
		if j.Ended() || j.State == state.JobPaused || j.Shown() == state.JobResting {
			idle = append(idle, name)
		}
	}
	return idle
}
