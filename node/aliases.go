package node

import (
	"choir.example/node/internal/budget"
	"choir.example/node/internal/masking"
	"choir.example/node/internal/outbox"
	"choir.example/node/internal/policy"
	"choir.example/node/internal/worker"
)

// Types in a Status that the node's parts define.
type (
	// Sent is an update that left this machine.
	Sent = outbox.Sent
	// Declined is a task that the node declined.
	Declined = worker.Declined
	// MaskPolicy is what a node's owner demands of secure aggregation.
	MaskPolicy = policy.MaskPolicy
	// MaskedRound is a round with secure aggregation that a node is in.
	MaskedRound = masking.Round
	// Spent is what a node has paid in all private jobs together.
	Spent = budget.Spent
	// SpentDays is what rows have spent, by the day on which they came.
	SpentDays = budget.SpentDays
	// SpentPeriod is what each row has spent whose key first reached the node on one of some UTC days.
	SpentPeriod = budget.SpentPeriod
)

// Outcomes of sent updates.
const (
	OutcomePending = outbox.OutcomePending
	OutcomeCounted = outbox.OutcomeCounted
	OutcomeRefused = outbox.OutcomeRefused
	// A masked update with a receipt is received until its round ends. It is then counted, or
	// uncounted if its group or its attempt failed.
	OutcomeReceived  = outbox.OutcomeReceived
	OutcomeUncounted = outbox.OutcomeUncounted
)
