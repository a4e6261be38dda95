package federation

import (
	"slices"
	"sync"
	"time"

	"choir.example/coordinator"
)

// LeaderKill tests failover by killing the leader during a training round, as a power cut would. It
// picks the worst moment: when the leader holds both a committed batch of the round and an update
// that is stored but not yet committed.
//
// To create that state, LeaderKill cuts network links just before nodes send their updates. The
// first node can reach only the leader, and the last node cannot reach any coordinator. Once the
// leader has committed its own batch, the last node is allowed to reach the leader. When the leader
// has stored that node's update, the leader is killed and all links are restored. If leadership
// changes before then, which can happen on an overloaded machine, the round continues normally and
// the next round becomes the target.
//
// The federation's observers must call Sending and the callbacks that Observer returns. Use Attach
// to set the federation. For masked jobs, see At.
type LeaderKill struct {
	job     string
	network *Network
	now     func() time.Time

	mu      sync.Mutex // guards the fields below
	round   uint64     // target round
	f       *Federation
	term    uint64 // Raft term of the leader, or of the victim after the kill
	leader  string
	attempt uint32
	// true if the leader has committed a batch of the updates it received in this attempt
	batched      bool
	waiting      bool // true if the last node is about to send its update
	victim       string
	diedAt       time.Time
	failoverTime time.Duration
	step         string        // step of a masked round at which to kill the leader; see At
	dead         chan struct{} // closed once the leader has been killed at that step
}

// NewLeaderKill prepares to kill the leader in a round of a job.
func NewLeaderKill(job string, round uint64, network *Network, now func() time.Time) *LeaderKill {
	return &LeaderKill{job: job, round: round, network: network, now: now}
}

// Attach sets the federation, which needs at least three coordinators and two nodes. Call it before
// submitting the job.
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
// failover ends when the first batch is committed in a newer Raft term. In a masked job, it ends
// when the protocol step selected with the At method is complete. ok is false if no failover has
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
		// Another coordinator may already have this round's updates, so target the next round.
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

// Sending must be called by a node's observer before the node starts to send an update.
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
			k.heal() // the last node is still trying to send its update for the abandoned attempt
		}
		k.attempt, k.batched, k.waiting = attempt, false, false
	}
}

// releaseLastNode lets the last node reach the leader, provided that the node is waiting and the
// leader has committed a batch. The caller holds k.mu.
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

// onBatch records that the leader has committed its first batch. After the kill, it records the
// failover time when the first batch of a newer term is committed.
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

// onSpooled kills the leader if it has just stored the last node's update.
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
