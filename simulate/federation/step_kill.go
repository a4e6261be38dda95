package federation

import (
	"slices"

	"choir.example/coordinator"
)

// maskedSteps lists the steps of a masked round, using the names in node.Observer.
var maskedSteps = []string{"keys", "shares", "input", "confirm", "unmask"}

// At schedules the leader to be killed when the given step of a masked round starts. The steps are
// "keys", "shares", "input", "confirm" and "unmask". The "confirm" step starts after the round
// stops accepting updates, and "unmask" starts after privacy budgets are charged. No node performs
// the given step until the leader has been killed.
//
// Call At before submitting the job. Each node's observer must call k.Step.
func (k *LeaderKill) At(step string) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.step, k.dead = step, make(chan struct{})
}

// Step must be called by a node's observer when a step of a masked round begins.
func (k *LeaderKill) Step(job string, round uint64, _ uint32, step string) {
	k.mu.Lock()
	aimed := k.f != nil && k.leader != "" && k.step != "" && job == k.job && round == k.round
	switch {
	case aimed && step == k.step && k.victim == "":
		k.victim, k.diedAt = k.leader, k.now()
		defer close(k.dead)
		defer k.f.Kill(k.victim)
	case aimed && step == k.step:
		defer func(dead chan struct{}) { <-dead }(k.dead)
	case aimed && slices.Index(maskedSteps, step) > slices.Index(maskedSteps, k.step):
		k.onStepEnded()
	}
	k.mu.Unlock()
}

// onRoundClosed records how long the failover took if the leader was killed in the last step of a
// masked round. No later step begins in that case, so the end of the round marks the end of the
// failover.
func (k *LeaderKill) onRoundClosed(_ string, e coordinator.RoundEvent) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.step != "" && e.Job == k.job && e.Round == k.round {
		k.onStepEnded()
	}
}

// onStepEnded is called when a step of a masked round ends. If the leader was killed in that step,
// the step could only end under a new leader, so onStepEnded records how long the failover took.
// The caller holds k.mu.
func (k *LeaderKill) onStepEnded() {
	if k.victim != "" && k.failoverTime == 0 {
		k.failoverTime = k.now().Sub(k.diedAt)
	}
}
