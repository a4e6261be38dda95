package node

import (
	"choir.example/node/internal/budget"
	"choir.example/node/internal/inference"
	"choir.example/node/internal/masking"
	"choir.example/node/internal/outbox"
	"choir.example/node/internal/policy"
	"choir.example/node/internal/worker"
	"choir.example/node/store"
)

// Aliases for types that appear in Status but are defined in the node's internal packages.
type (
	// Sent describes an update that this node has sent.
	// See [choir.example/node/internal/outbox.Sent].
	Sent = outbox.Sent
	// Declined is a task that the node declined. See [choir.example/node/internal/worker.Declined].
	Declined = worker.Declined
	// MaskPolicy holds the node owner's requirements for secure aggregation.
	// See [choir.example/node/internal/policy.MaskPolicy].
	MaskPolicy = policy.MaskPolicy
	// MaskedRound describes a secure aggregation round in which the node is participating.
	// See [choir.example/node/internal/masking.Round].
	MaskedRound = masking.Round
	// Spent is the privacy budget that a node has spent across all differentially private jobs.
	// See [choir.example/node/internal/budget.Spent].
	Spent = budget.Spent
	// SpentPeriod is the privacy budget spent on the rows that first reached the node within a
	// range of UTC days. See [choir.example/node/internal/budget.SpentPeriod].
	SpentPeriod = budget.SpentPeriod
)

// Outcomes of sent updates.
const (
	OutcomePending = outbox.OutcomePending
	OutcomeCounted = outbox.OutcomeCounted
	outcomeRefused = outbox.OutcomeRefused
	// OutcomeReceived means that a coordinator has issued a receipt for a masked update, but the
	// round has not ended. When the round ends, the outcome becomes OutcomeCounted. It becomes
	// OutcomeUncounted instead if the node's group or the whole attempt failed.
	OutcomeReceived  = outbox.OutcomeReceived
	OutcomeUncounted = outbox.OutcomeUncounted
	// OutcomeUnknown means that the coordinators no longer know whether the update was counted.
	OutcomeUnknown = outbox.OutcomeUnknown
)

// Source describes a file to import and how to read it.
// See [choir.example/node/store/internal/ingest.Source].
type Source = store.Source

// Aliases for the messages of the prediction server, which commands exchange with a node.
type (
	// Tensor is an input or output tensor. See [choir.example/node/internal/inference.Tensor].
	Tensor = inference.Tensor
	// Feedback is the true outcome of a prediction.
	// See [choir.example/node/internal/inference.Feedback].
	Feedback = inference.Feedback
	// FeedbackTaken is the reply to Feedback.
	// See [choir.example/node/internal/inference.FeedbackTaken].
	FeedbackTaken = inference.FeedbackTaken
	// ModelInUse identifies a release that the node serves.
	// See [choir.example/node/internal/inference.ModelInUse].
	ModelInUse = inference.ModelInUse
	// ErrorReply is the reply to a failed request.
	// See [choir.example/node/internal/inference.ErrorReply].
	ErrorReply = inference.ErrorReply
)

// ErrUnknownPrediction means that Feedback names a prediction that the node no longer has.
var ErrUnknownPrediction = inference.ErrUnknownPrediction
