package state

import (
	"slices"

	"choir.example/internal/job/tally"
	"choir.example/internal/reasons"
	choirv1 "choir.example/proto/choir/v1"
)

// The phases of a round, in order:
//
//   - PhaseOpen: the round collects updates.
//   - PhaseCut: the round has stopped accepting updates.
//   - PhaseCharged: the round's privacy cost has been deducted from the nodes' budgets.
//   - PhaseClosed: the round has ended with a result.
//   - PhaseAbandoned: the round has ended without a result.
const (
	PhaseOpen      = "open"
	PhaseCut       = "cut"
	PhaseCharged   = "charged"
	PhaseClosed    = "closed"
	PhaseAbandoned = "abandoned"
)

// Round is one attempt at a round. Once it is more than [KeepRounds] rounds old, its details are
// dropped: Accepted, Cohort, Spare, Batches, Incidents, the histograms and the node names in its
// groups.
type Round struct {
	Number     uint64
	Attempt    uint32
	Kind       choirv1.RoundKind
	Phase      string
	Reason     string
	Term       uint64 // Raft term of the leader that planned the round
	Seed       uint64
	Plan       Digest
	Model      Digest
	Candidates []Digest
	Noise      []byte
	Cohort     []string
	Invited    uint32
	Goal       uint32
	Count      uint32
	Weight     int64
	Opened     uint64 // Raft index at which the round opened
	Ended      uint64 // Raft index at which the round was closed or abandoned
	CutAt      uint64 // Raft index at which the round stopped accepting updates
	Accepted   map[string]Acceptance
	Batches    []Batch
	// Incidents maps each node whose update was rejected to the reason. Only the node's first
	// reason is kept, unless a later one is more serious, such as sending two different updates.
	Incidents  map[string]string
	Refused    uint32 // number of nodes that were rejected
	Sum        Digest
	Next       Digest // blob of the model that the round produced
	Evaluation []Evaluation
	// Estimates has an element for each of Evaluation, or none; see Job.Scores.
	Estimates []Estimate `json:",omitempty"`
	// Stop says why the leader made this the last training round of its run. It is nil for other
	// rounds, and before protocol 8.
	Stop *reasons.Reason `json:",omitempty"`
	// Epochs identifies the encryption keys for this round's updates. It maps each coordinator's
	// name to the number of its epoch key. It is cleared when the round ends.
	Epochs map[string]uint64 `json:",omitempty"`

	Strategy Digest `json:",omitzero"` // blob of the strategy's state before this round
	// Steps holds the step sizes of the quantisation grid for a training round. It is copied from
	// Job.Steps when the round opens.
	Steps []int32 `json:",omitempty"`
	// Tiles is the blob of a training round's tile plan. It is zero if the updates lie on one grid.
	Tiles Digest `json:",omitzero"`
	// Fleet is the number of nodes that are eligible for the job, whether online or not. It is 0
	// for legacy jobs, whose specification has no algorithm.
	Fleet uint32 `json:",omitempty"`
	// Protocol is the protocol version that was in force when the round opened. The round's updates
	// must not use a newer version.
	Protocol uint32 `json:",omitempty"`
	// NodeProtocol is the newest protocol version that the coordinators and all invited nodes
	// support. It is 0 if that is version 7, and in rounds of devices.
	NodeProtocol uint32 `json:",omitempty"`
	// CutPPM is the fraction of the updates' coordinates that were outside the range of the
	// quantisation grid, in millionths.
	CutPPM uint32 `json:",omitempty"`
	// ErasedPPM is the fraction of the sum's coordinates that a coarse quantisation grid rounded to
	// zero, in millionths.
	ErasedPPM uint32 `json:",omitempty"`

	// Day is the last UTC day whose rows the round reads, in days since 1970. It is set only for
	// private jobs that read a window of recent days.
	Day int64 `json:",omitempty"`

	// Shadow is the blob of the rounded copy of the model that nodes train from in this round. It
	// is copied from Job.Shadow.Blob.
	Shadow Digest `json:",omitzero"`
	// DifferenceBytes is the size of the patch that updates the nodes' rounded copy of the model
	// after this round (see [Difference]). It is 0 if the round produced no patch.
	DifferenceBytes uint64 `json:",omitempty"`

	// Spare lists the nodes that were available but not invited. It is set only for an evaluation
	// round that invites a sample of the nodes, which happens if the job sets a goal.
	Spare []string `json:",omitempty"`

	// HasRival is true if the last of Candidates is a release that only the release gate compares.
	HasRival bool `json:",omitempty"`
	// Reviewed holds the indexes in Candidates of the models that nodes compare row by row.
	// AgainstServed is true if the last of these models is the one that nodes currently serve.
	Reviewed      []uint32 `json:",omitempty"`
	AgainstServed bool     `json:",omitempty"`
	// BaselineCounts is true if nodes add the counts for the baseline's metrics to their review.
	BaselineCounts bool `json:",omitempty"`
	// Scorecards is true if nodes also compare each reviewed model with their own baselines.
	Scorecards bool `json:",omitempty"`

	// Time records how long the round took. It is nil before protocol version 4.
	Time *tally.Round `json:",omitempty"`

	// Masks holds the state of secure aggregation, and is nil for an unmasked round.
	//
	// In a masked round, other fields change as nodes drop out. Goal is first the number of nodes
	// that were assigned to groups, and later the number that distributed their secret shares. When
	// the round closes, Count and Weight are reduced to cover only the groups that were unmasked.
	Masks *Masks `json:",omitempty"`
}

// Acceptance records one update that a round has accepted.
type Acceptance struct {
	Update Digest
	Weight int64
	Batch  Digest
	Index  uint64 // index of the Raft entry that committed the update's batch
}

// Batch is a committed batch of updates.
type Batch struct {
	ID          Digest
	Sum         Digest
	Coordinator string
	Nodes       []string
	Weight      int64
	Index       uint64
	Term        uint64
}

// Full reports whether the round has received as many updates as its goal. A full round accepts no
// more updates, and waits for the leader to move it to the next phase.
func (r *Round) Full() bool { return r.Count >= r.Goal }

// Over reports whether the round is closed or abandoned.
func (r *Round) Over() bool { return r.Phase == PhaseClosed || r.Phase == PhaseAbandoned }

// Invites reports whether the cohort includes the node.
func (r *Round) Invites(node string) bool {
	_, ok := slices.BinarySearch(r.Cohort, node)
	return ok
}

// Key returns the key that identifies this attempt in messages.
func (r *Round) Key(job string) *choirv1.RoundKey {
	return &choirv1.RoundKey{Job: job, Round: r.Number, Attempt: r.Attempt}
}
