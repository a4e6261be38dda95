package node

import (
	"io"

	"choir.example/node/inference"
	"choir.example/node/internal/budget"
	"choir.example/node/internal/masking"
	"choir.example/node/internal/outbox"
	"choir.example/node/internal/policy"
	"choir.example/node/internal/worker"
	"choir.example/node/store"
	"choir.example/privacy/seal"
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
	// SpentPeriod is what each row has spent whose key first reached the node on one of some UTC
	// days.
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

// What moved to the packages store and inference keeps its name here.
type (
	// Store is store.Store.
	Store = store.Store
	// Part is store.Part.
	Part = store.Part
	// Shares is store.Shares.
	Shares = store.Shares
	// Source is store.Source.
	Source = store.Source
	// Import is store.Import.
	Import = store.Import
	// Imported is store.Imported.
	Imported = store.Imported

	// ErrorReply is inference.ErrorReply.
	ErrorReply = inference.ErrorReply
	// Feedback is inference.Feedback.
	Feedback = inference.Feedback
	// FeedbackTaken is inference.FeedbackTaken.
	FeedbackTaken = inference.FeedbackTaken
	// ModelInUse is inference.ModelInUse.
	ModelInUse = inference.ModelInUse
	// Tensor is inference.Tensor.
	Tensor = inference.Tensor
)

// Constants of the packages store and inference.
const (
	Train      = store.Train
	Validation = store.Validation
	Held       = store.Held
	FeedbackID = store.FeedbackID
	TokenFile  = inference.TokenFile
)

// Errors of the packages store and inference.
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

// Parts is store.Parts.
func Parts() []Part { return store.Parts() }

// DefaultShares is store.DefaultShares.
func DefaultShares() Shares { return store.DefaultShares() }

// ParseShares is store.ParseShares.
func ParseShares(text string) (Shares, error) { return store.ParseShares(text) }

// OpenStore opens the store in a node's directory, or makes one, and the data key with it.
func OpenStore(dir string, rand io.Reader) (*Store, error) {
	box, err := Deps{Rand: rand}.dataKey(dir)
	if err != nil {
		return nil, err
	}
	return store.Open(dir, box)
}

// OpenStoreUnder is store.Open.
func OpenStoreUnder(dir string, box *seal.Box) (*Store, error) { return store.Open(dir, box) }
