package node

import (
	"choir.example/node/inference"
	"choir.example/node/internal/budget"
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
	// SpentDays is the privacy budget spent on a node's rows, grouped by the day on which the rows
	// arrived. See [choir.example/node/internal/budget.SpentDays].
	SpentDays = budget.SpentDays
	// SpentPeriod is the privacy budget spent on the rows that first reached the node within a
	// range of UTC days. See [choir.example/node/internal/budget.SpentPeriod].
	SpentPeriod = budget.SpentPeriod
)

// Outcomes of sent updates.
const (
	OutcomePending = outbox.OutcomePending
	OutcomeCounted = outbox.OutcomeCounted
	OutcomeRefused = outbox.OutcomeRefused
	// OutcomeReceived means that a coordinator has issued a receipt for a masked update, but the
	// round has not ended. When the round ends, the outcome becomes OutcomeCounted. It becomes
	// OutcomeUncounted instead if the node's group or the whole attempt failed.
	OutcomeReceived  = outbox.OutcomeReceived
	OutcomeUncounted = outbox.OutcomeUncounted
	// OutcomeUnknown means that the coordinators no longer know whether the update was counted.
	OutcomeUnknown = outbox.OutcomeUnknown
)

// Aliases for types in packages store and inference, kept for compatibility.
type (
	// Store is one encrypted table of a node's private data. See [choir.example/node/store.Store].
	Store = store.Store
	// Part names a split of a node's rows, such as the training rows.
	// See [choir.example/node/store/internal/engine.Part].
	Part = store.Part
	// Shares holds the percentage of imported rows that goes to each split.
	// See [choir.example/node/store/internal/engine.Shares].
	Shares = store.Shares
	// Source describes a file to import and how to read it.
	// See [choir.example/node/store/internal/ingest.Source].
	Source = store.Source
	// Import describes a file that has been imported.
	// See [choir.example/node/store/internal/engine.Import].
	Import = store.Import
	// Imported is the result of importing a file.
	// See [choir.example/node/store/internal/ingest.Imported].
	Imported = store.Imported

	// ErrorReply is the JSON response to a failed request.
	// See [choir.example/node/inference.ErrorReply].
	ErrorReply = inference.ErrorReply
	// Feedback is the true outcome of a prediction. See [choir.example/node/inference.Feedback].
	Feedback = inference.Feedback
	// FeedbackTaken is the response to feedback that the node accepted.
	// See [choir.example/node/inference.FeedbackTaken].
	FeedbackTaken = inference.FeedbackTaken
	// ModelInUse describes a release that the node is serving.
	// See [choir.example/node/inference.ModelInUse].
	ModelInUse = inference.ModelInUse
	// Tensor is an input or output of the Open Inference Protocol.
	// See [choir.example/node/inference.Tensor].
	Tensor = inference.Tensor
)

// Constants re-exported from packages store and inference.
const (
	Train      = store.Train
	Validation = store.Validation
	Held       = store.Held
	FeedbackID = store.FeedbackID
	TokenFile  = inference.TokenFile
)

// Errors re-exported from packages store and inference.
var (
	ErrAnswered          = store.ErrAnswered
	ErrDamagedBackup     = store.ErrDamagedBackup
	ErrDiskFull          = store.ErrDiskFull
	ErrHoldsRows         = store.ErrHoldsRows
	ErrNoBackup          = store.ErrNoBackup
	ErrNoImport          = store.ErrNoImport
	ErrNoSchema          = store.ErrNoSchema
	ErrNotImported       = store.ErrNotImported
	ErrNotStored         = store.ErrNotStored
	ErrUnknownPrediction = inference.ErrUnknownPrediction
)

// Parts returns all splits into which a node's rows are divided. It calls store.Parts.
func Parts() []Part { return store.Parts() }

// DefaultShares returns the default percentage of rows in each split. It calls store.DefaultShares.
func DefaultShares() Shares { return store.DefaultShares() }

// ParseShares parses the percentage of rows in each split, such as "70/20/10". It calls
// store.ParseShares.
func ParseShares(text string) (Shares, error) { return store.ParseShares(text) }
