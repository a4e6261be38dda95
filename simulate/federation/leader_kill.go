package federation

import (
	"slices"
	"sync"
	"time"

	"choir.example/coordinator"
)

// LeaderKill kills the leading coordinator during a training round, as a power cut would, at the
// worst moment: when it holds a committed batch of the round and an update that is stored but not
// committed.
//
// To reach that moment it cuts links when nodes are about to send their updates. The first node can
// reach only the leader, the last node nobody. Once the leader has committed a batch of its own,
// the last node can reach the leader, too. When its update is stored there, the leader dies and all
// links heal. If another coordinator takes the lead before that, as on an overloaded machine, the
// round goes on unharmed and the next round is the target.
//
// The federation's observers must call the functions of Observer and Sending. Attach names the
// federation. For masked jobs see At.
type LeaderKill struct {
	job     string
	network *Network
	now     func() time.Time

	mu           sync.Mutex // guards the fields below
	round        uint64     // target round
	f            *Federation
	term         uint64 // of leader; of victim once it has died
	leader       string
	attempt      uint32
	batched      bool // the leader has committed a batch of its own in this attempt
	waiting      bool // the last node is about to send
	victim       string
	diedAt       time.Time
	failoverTime time.Duration
	step         string        // see At
	dead         chan struct{} // closed when the kill at that step is done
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

// Failover returns the round in which the leader died, and the time from then to the first batch
// committed under a newer term, or to the end of the step that At named. ok is false if that has
// not happened.
func (k *LeaderKill) Failover() (round uint64, took time.Duration, ok bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.round, k.failoverTime, k.failoverTime > 0
}

// Victim returns the name of the killed coordinator, or "" before.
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
		// another coordinator may have taken the round's updates, so the leader may never get one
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

// Sending must be called by a node's observer before the first byte of an update leaves.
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

// beginAttempt starts a new attempt if the last one was abandoned too early. The caller holds k.mu.
func (k *LeaderKill) beginAttempt(attempt uint32) {
	if attempt > k.attempt {
		if k.attempt > 0 {
			k.heal() // the last node still tries to send its update for the abandoned attempt
		}
		k.attempt, k.batched, k.waiting = attempt, false, false
	}
}

// releaseLastNode lets the last node reach the leader if it waits and the leader has committed a
// batch. The caller holds k.mu.
func (k *LeaderKill) releaseLastNode() {
	if k.waiting && k.batched {
		nodes := k.f.Nodes()
		k.network.Heal(nodes[len(nodes)-1], k.leader)
	}
}

// followers returns the coordinators that do not lead. The caller holds k.mu.
func (k *LeaderKill) followers() []string {
	return slices.DeleteFunc(k.f.Coordinators(), func(name string) bool { return name == k.leader })
}

// onBatch notes the leader's first batch. After the kill it stops the clock at a successor's first
// batch.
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
