package federation

import (
	"slices"
	"sync"
	"time"

	"choir.example/coordinator"
)

// LeaderKill tests failover by killing the leader during a training round, as a power cut would. It
// picks the worst moment: the leader has committed one batch of the round's updates, and has stored
// another update that is not committed yet.
//
// To create that state, LeaderKill cuts network links just before nodes send their updates. The
// first node in Federation.Nodes can reach only the leader, and the last node cannot reach any
// coordinator. Once the leader has committed a batch of the updates that it received, the last node
// is allowed to reach the leader. When the leader has stored that node's update, the leader is
// killed and all links are restored. On an overloaded machine, leadership can change before then.
// The round then continues normally, and LeaderKill tries again in the next round.
//
// The federation's observers must call Sending and the callbacks that Observer returns. Use Attach
// to set the federation. For masked jobs, see At.
type LeaderKill struct {
	job     string
	network *Network
	now     func() time.Time

	mu    sync.Mutex // guards the fields below
	round uint64     // round in which to kill the leader
	f     *Federation
	// term is the current leader's Raft term. After the kill, it remains the term of the killed
	// leader.
	term    uint64
	leader  string
	attempt uint32
	// batched is true once the leader has committed a batch of the updates that it received in the
	// current attempt.
	batched bool
	// waiting is true once the last node in Federation.Nodes is ready to send its update.
	// LeaderKill keeps that node disconnected until the leader has committed a batch of other
	// updates.
	waiting      bool
	victim       string
	diedAt       time.Time
	failoverTime time.Duration
	step         string // step of a masked round at which to kill the leader; see At
	// dead is closed once the leader has been killed at the chosen step of a masked round.
	dead chan struct{}
}

// NewLeaderKill prepares to kill the leader in a round of a job.
func NewLeaderKill(job string, round uint64, network *Network, now func() time.Time) *LeaderKill {
	return &LeaderKill{job: job, round: round, network: network, now: now}
}

// Attach sets the federation whose leader is to be killed. The federation must have at least three
// coordinators and two nodes. Call Attach before submitting the job.
func (k *LeaderKill) Attach(f *Federation) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.f = f
}

// Observer returns the observer for the federation's coordinators.
func (k *LeaderKill) Observer() coordinator.Observer {
	return coordinator.Observer{Leading: k.leading, BatchApplied: k.onBatch, Spooled: k.onSpooled,
		RoundClosed: k.onRoundClosed}
}

// Failover returns the round in which the leader was killed, and how long the failover took. The
// failover ends when a new leader commits its first batch of updates. In a masked job, it ends when
// the protocol step chosen with LeaderKill.At is complete. ok is false if no failover has
// completed.
func (k *LeaderKill) Failover() (round uint64, took time.Duration, ok bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.round, k.failoverTime, k.failoverTime > 0
}

// Victim returns the name of the killed coordinator, or "" if none has been killed yet.
func (k *LeaderKill) Victim() string {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.victim
}

func (k *LeaderKill) leading(name string, term uint64) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.victim != "" || term <= k.term {
		return
	}
	k.leader, k.term, k.batched = name, term, false
	if k.attempt > 0 {
		// Leadership changed in the middle of the round, so another coordinator may already have
		// the round's updates. Restore the network links, and kill the leader in the next round
		// instead.
		k.round, k.attempt, k.waiting = k.round+1, 0, false
		k.heal()
	}
}

// heal lets all nodes reach all coordinators. The caller holds k.mu.
func (k *LeaderKill) heal() {
	for _, n := range k.f.Nodes() {
		k.network.Heal(n, k.f.Coordinators()...)
	}
}

// Sending tells the LeaderKill that a node is about to send an update. The node's observer must
// call it before the upload starts.
func (k *LeaderKill) Sending(node, job string, round uint64, attempt uint32) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.f == nil || k.step != "" || k.victim != "" || job != k.job || round != k.round {
		return
	}
	k.beginAttempt(attempt)
	switch nodes := k.f.Nodes(); node {
	case nodes[len(nodes)-1]:
		k.waiting = true
		k.network.Cut(node, k.f.Coordinators()...)
		k.releaseLastNode()
	case nodes[0]:
		k.network.Cut(node, k.followers()...)
	}
}

// beginAttempt resets the state when a new attempt starts, for example because the previous attempt
// was abandoned before the kill. The caller holds k.mu.
func (k *LeaderKill) beginAttempt(attempt uint32) {
	if attempt > k.attempt {
		if k.attempt > 0 {
			// Restore all network links. The node that was disconnected in the abandoned attempt is
			// still trying to send its update.
			k.heal()
		}
		k.attempt, k.batched, k.waiting = attempt, false, false
	}
}

// releaseLastNode reconnects the last node in Federation.Nodes to the leader. The arrival of that
// node's update then triggers the kill. releaseLastNode does nothing until the node is ready to
// send and the leader has committed a batch of other updates. The caller holds k.mu.
func (k *LeaderKill) releaseLastNode() {
	if k.waiting && k.batched {
		nodes := k.f.Nodes()
		k.network.Heal(nodes[len(nodes)-1], k.leader)
	}
}

// followers returns all coordinators except the leader. The caller holds k.mu.
func (k *LeaderKill) followers() []string {
	return slices.DeleteFunc(k.f.Coordinators(), func(name string) bool { return name == k.leader })
}

// onBatch is called when a batch of updates is committed. Before the kill, it records that the
// leader has committed a batch, which is a precondition for the kill. After the kill, the first
// batch in a newer Raft term ends the failover, and onBatch records how long the failover took.
func (k *LeaderKill) onBatch(name string, e coordinator.RoundEvent, b coordinator.BatchEvent) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.f == nil || k.step != "" || e.Job != k.job || e.Round != k.round {
		return
	}
	if k.victim == "" && name == k.leader && b.Coordinator == k.leader && e.Attempt >= k.attempt {
		k.beginAttempt(e.Attempt)
		k.batched = true
		k.releaseLastNode()
	}
	if k.victim != "" && k.failoverTime == 0 && name != k.victim && b.Term > k.term {
		k.failoverTime = k.now().Sub(k.diedAt)
	}
}

// onSpooled is called when a coordinator has stored a node's update but not yet committed it. It
// kills the leader if the leader has just stored the update that LeaderKill held back.
func (k *LeaderKill) onSpooled(name string, e coordinator.RoundEvent, node string) {
	k.mu.Lock()
	if k.victim != "" || !k.waiting || !k.batched || name != k.leader || e.Job != k.job ||
		e.Round != k.round ||
		e.Attempt != k.attempt || node != k.f.Nodes()[len(k.f.Nodes())-1] {
		k.mu.Unlock()
		return
	}
	k.victim, k.diedAt = name, k.now()
	f := k.f
	k.mu.Unlock()
	f.Kill(name)
	k.mu.Lock()
	defer k.mu.Unlock()
	k.heal()
}
