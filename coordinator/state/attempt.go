package state

import (
	"slices"

	"choir.example/internal/job/tally"
	choirv1 "choir.example/proto/choir/v1"
)

// Round phases.
const (
	PhaseOpen      = "open"
	PhaseCut       = "cut"
	PhaseCharged   = "charged"
	PhaseClosed    = "closed"
	PhaseAbandoned = "abandoned"
)

// Round is one attempt at one round. After KeepRounds it loses Accepted, Cohort, Spare,
// Batches, Incidents, the histograms and the names in its groups.
type Round struct {
	Number     uint64
	Attempt    uint32
	Kind       choirv1.RoundKind
	Phase      string
	Reason     string
	Term       uint64 // term of the leader that planned it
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
	Opened     uint64 // raft index
	Ended      uint64 // raft index of the close or the abandonment
	CutAt      uint64 // raft index of the cut
	Accepted   map[string]Acceptance
	Batches    []Batch
	// reason of each refused node's first refusal, or that the node sent two different updates
	Incidents  map[string]string
	Refused    uint32 // number of refused nodes
	Sum        Digest
	Next       Digest // blob of the model that the round made
	Evaluation []Evaluation
	// epoch of each coordinator's key that updates are sealed to; removed when the round is over
	Epochs map[string]uint64 `json:",omitempty"`

	Strategy Digest  `json:",omitzero"`  // blob of the strategy's state after the previous round
	Steps    []int32 `json:",omitempty"` // the job's, when a training round opened
	// number of nodes that the job may invite, present or not; 0 in jobs without an algorithm
	Fleet uint32 `json:",omitempty"`
	// protocol version in force when the round opened; its updates use no newer one
	Protocol uint32 `json:",omitempty"`
	// share of the updates' coordinates outside the grid's range, in millionths
	CutPPM uint32 `json:",omitempty"`
	// share of the sum's coordinates that a coarse grid rounded to zero, in millionths
	ErasedPPM uint32 `json:",omitempty"`

	// of a job with a window: the last day whose rows the round reads, as State.Day counts them
	Day int64 `json:",omitempty"`

	Shadow Digest `json:",omitzero"` // the job's, when a training round opened
	// size of the difference that it closed with; 0 if there was none
	DifferenceBytes uint64 `json:",omitempty"`

	// of an evaluation round with a goal: the available nodes that it did not invite
	Spare []string `json:",omitempty"`

	// indexes of the candidates that nodes review, and whether the last is the served model
	Reviewed      []uint32 `json:",omitempty"`
	AgainstServed bool     `json:",omitempty"`

	Time *tally.Round `json:",omitempty"` // nil before protocol V4

	// nil in a plain round. In a masked one, Goal becomes the number of members and then of sharers,
	// and the close reduces Count and Weight to the counted groups.
	Masks *Masks `json:",omitempty"`
}

// Acceptance is one counted update.
type Acceptance struct {
	Update Digest
	Weight int64
	Batch  Digest
	Index  uint64 // raft index of the batch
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

// Full reports whether the round has all the updates it wants. It accepts no more and waits to be
// cut.
func (r *Round) Full() bool { return r.Count >= r.Goal }

// Over reports whether the round is closed or abandoned.
func (r *Round) Over() bool { return r.Phase == PhaseClosed || r.Phase == PhaseAbandoned }

// Invites reports whether the cohort includes the node.
func (r *Round) Invites(node string) bool {
	_, ok := slices.BinarySearch(r.Cohort, node)
	return ok
}

// Key returns the attempt's key for messages.
func (r *Round) Key(job string) *choirv1.RoundKey {
	return &choirv1.RoundKey{Job: job, Round: r.Number, Attempt: r.Attempt}
}
