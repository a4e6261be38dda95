package federation

import (
	"slices"

	"choir.example/coordinator"
)

// maskedSteps are the steps of a masked round, as node.Observer names them.
var maskedSteps = []string{"keys", "shares", "input", "confirm", "unmask"}

// At moves the kill to the beginning of a step of a masked round: keys, shares, input, confirm or
// unmask. Confirm begins after the cut, and unmask after the charge. No node takes the step while
// the leader lives. Call At before submitting the job; the nodes' observers must call Step.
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

// onRoundClosed stops the clock after a kill in the last step.
func (k *LeaderKill) onRoundClosed(_ string, e coordinator.RoundEvent) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.step != "" && e.Job == k.job && e.Round == k.round {
		k.onStepEnded()
	}
}

// onStepEnded notes that the step of the kill has ended, which takes a new leader. The caller holds
// k.mu.
func (k *LeaderKill) onStepEnded() {
	if k.victim != "" && k.failoverTime == 0 {
		k.failoverTime = k.now().Sub(k.diedAt)
	}
}
