// Package state is what the coordinators agree on: the members of the federation, its jobs and
// their rounds, the accepted updates, the releases, and the audit log that proves all of this.
//
// State changes only through Apply, a pure function of the state and one command. Apply uses no
// clock, no random numbers, no map order and no I/O, and no decision depends on a floating-point
// result. So every replica that applies the same log has the same state, today and on a replay
// years later. A State is immutable: Apply returns a new one, which shares all unchanged parts with
// the old one. A reader or a snapshot only has to keep the pointer.
//
//	s := state.New()
//	s, refused := state.Apply(s, index, term, command)
//
// Apply refuses a command that does not fit. The error is part of the answer, and the same on every
// replica. A refused command changes nothing, except that a few refusals are recorded as incidents.
package state

import (
	"cmp"
	"encoding/hex"
	"fmt"
	"maps"
	"slices"

	"choir.example/model/data"
	"choir.example/model/task"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/protobuf/proto"
)

// KeepRounds is how many closed rounds of a job keep their details, and how many abandoned
// attempts. Receipts and refusals need these details.
const KeepRounds = 8

// Digest is a SHA-256 digest. Snapshots write it in hex.
type Digest [32]byte

// IsZero reports whether the digest is absent.
func (d Digest) IsZero() bool { return d == Digest{} }

// String returns the digest in hex.
func (d Digest) String() string { return hex.EncodeToString(d[:]) }

// MarshalText writes hex.
func (d Digest) MarshalText() ([]byte, error) { return []byte(d.String()), nil }

// UnmarshalText reads what MarshalText wrote.
func (d *Digest) UnmarshalText(b []byte) error {
	if hex.DecodedLen(len(b)) != len(d) {
		return fmt.Errorf("digest of %d characters", len(b))
	}
	_, err := hex.Decode(d[:], b)
	return err
}

// State is one version of the replicated state. Its fields are read-only.
type State struct {
	Index        uint64 // raft index of the last command applied
	Cluster      string
	Root         []byte // root certificate, DER
	Coordinators []Coordinator
	Tokens       map[string]Token
	Nodes        map[string]Node
	Roster       uint64 // counts changes of Nodes
	Jobs         map[string]*Job
	Releases     map[string][]Release // by model name, version 1 first
	Log          audit.Log

	// raft index of the last change of the coordinators or their certificates; 0: no change since
	// the founding
	Voters uint64          `json:",omitempty"`
	Joins  map[string]Join `json:",omitempty"` // requests to become a coordinator, by name
	// revoked certificates of people and removed coordinators, by fingerprint in hex
	Revoked map[string]bool `json:",omitempty"`

	Deleted map[string]bool `json:",omitempty"` // names of deleted jobs, which stay taken
	// protocol version in force; 0 means V1. Use Speaks to read it.
	Protocol uint32 `json:",omitempty"`

	Roots    []EarlierRoot      `json:",omitempty"` // oldest first
	Officers map[string]Officer `json:",omitempty"` // by SHA-256 of the public key in hex

	Restored Restoration `json:",omitzero"`
	// every list of coordinators since protocol V3, oldest first
	RosterChain []audit.RosterLink `json:",omitempty"`

	Ledger audit.Ledger `json:",omitzero"`
	Policy Policy       `json:",omitzero"`
	Day    int64        `json:",omitempty"` // of the last date in the audit log, counted from 1970

	Orders audit.Orders `json:",omitempty"`
	Named  bool         `json:",omitempty"` // an act has named its person, so all later ones must
}

// Coordinator is a voter.
type Coordinator struct {
	Name    string
	Address string
	Chain   [][]byte // identity certificate, leaf first
	Epoch   EpochKey // the newest; zero until announced

	Issuer []byte     `json:",omitempty"` // issuing certificate, DER; empty for founders
	Epochs []EpochKey `json:",omitempty"` // older ones that rounds still use, oldest first
}

// Join is a machine's request to become a coordinator. It waits until the root has certified the
// machine's keys.
type Join struct {
	Token     string
	Address   string
	Key       []byte // Ed25519 public key of its identity
	IssuerKey []byte // Ed25519 public key of its issuing certificate
	Time      int64  // Unix milliseconds
}

// EpochKey is the public half of a coordinator's epoch key, signed by the coordinator.
type EpochKey struct {
	Epoch     uint64
	Recipient string
	Signature []byte
}

// Token admits one node or several, or lets one machine ask to become a coordinator.
type Token struct {
	SecretHash Digest
	Expires    int64 // Unix milliseconds
	Role       string
	Labels     map[string]string
	Node       string // name of the node or coordinator that used it; not set if Uses is
	Key        []byte // public key of that node or coordinator
	Incident   bool   // somebody used it again with another key
	Revoked    bool   `json:",omitempty"`
	Uses       uint32 `json:",omitempty"` // number of nodes that it admits; 0: one
	Admitted   uint32 `json:",omitempty"` // number of nodes that it has admitted, if Uses is set
}

// Node is an enrolled node.
type Node struct {
	Key      []byte // Ed25519 public key
	Token    string
	Labels   map[string]string
	Reserved uint32 // training rounds reserved by open rounds
	Spent    uint32 // training rounds charged
	Revoked  bool   `json:",omitempty"`
	// index of the record by which it has left; 0 if it has not. It is then revoked, too.
	Withdrawn uint64 `json:",omitempty"`
}

// Job states. A paused job opens no round until it is resumed. A job that has ended may be
// continued.
const (
	JobRunning  = "running"
	JobPaused   = "paused"
	JobStopped  = "stopped"
	JobFinished = "finished"
	JobFailed   = "failed"
)

// States that Job.Shown returns for running jobs. A queued job has not opened a round yet. A
// resting job waits until it trains again. No job is stored with one of them.
const (
	JobQueued  = "queued"
	JobResting = "resting"
)

// Job is a training job and its progress.
type Job struct {
	Name       string
	Spec       []byte // choirv1.JobSpec
	State      string
	Reason     string
	Trained    uint64 // number of the last closed training round
	Model      Digest // blob of the current global model
	Statistics Digest // blob of the federated statistics
	Release    uint64 // version of its last release, published or not; 0 if none
	Rounds     []*Round
	Stopping   bool `json:",omitempty"` // the job stops when its open round ends

	// blob of the strategy's state after the last closed training round
	Strategy Digest `json:",omitzero"`
	Best     Best   `json:",omitzero"` // only in jobs that compare their rounds
	// of the adaptive codec, for the next training round; empty until a round has set them
	Steps []int32 `json:",omitempty"`
	// when a resting job trains again, in Unix milliseconds; 0: it does not rest
	Wakes  int64  `json:",omitempty"`
	Served Digest `json:",omitzero"` // released model that this run must beat
	// first model of this run, if it was made from another job's release
	From Digest `json:",omitzero"`
	// release of another schema that was served at submission. The job need not beat it.
	Replaces uint64 `json:",omitempty"`
	// number of the last training round, if training ended early because models got no better
	Early uint64 `json:",omitempty"`
	// number of past training rounds whose models are kept. 0: all, in jobs that are older than
	// this setting.
	Keep uint32 `json:",omitempty"`
	// attempts at the present round that max_attempts does not count: those before the job was
	// continued, and those that invited a node whose budget was spent
	Forgiven uint32 `json:",omitempty"`

	// new attempts have numbers above this one. Nodes may have seen lower numbers before a restore.
	Past uint32 `json:",omitempty"`

	Terms    Digest       `json:",omitzero"`  // of its audit.JobTerms
	Approved string       `json:",omitempty"` // officer whose approval holds
	Halted   string       `json:",omitempty"` // who halted it and why, until an officer approves it
	Limits   audit.Limits `json:",omitzero"`  // of the last approval

	Shadow Shadow `json:",omitzero"` // of Model

	// The following fields are for jobs with masks.
	Fixed  [][]string `json:",omitempty"` // sorted members of its fixed groups; see Whole
	Voided uint64     `json:",omitempty"` // number of the last void round
	Voids  uint32     `json:",omitempty"` // void rounds in a row that count toward max_attempts
	// a training round has closed since the last evaluation or release
	Unjudged bool   `json:",omitempty"`
	Final    string `json:",omitempty"` // why it cannot be continued, and the cure
	// sorted nodes that spoilt a sum; they are not invited until the job is continued
	Broken []string `json:",omitempty"`

	Onward int `json:",omitempty"` // runs in a row that started from a model that was not released

	parsed *parsedSpec // of Spec; see read
}

// Round phases.
const (
	PhaseOpen      = "open"
	PhaseCut       = "cut"
	PhaseCharged   = "charged"
	PhaseClosed    = "closed"
	PhaseAbandoned = "abandoned"
)

// Round is one attempt at one round. After KeepRounds it loses Accepted, Cohort, Batches,
// Incidents, the histograms and the names in its groups.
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

// Release is one version of a model.
type Release struct {
	Model    string
	Version  uint64
	Job      string
	Round    uint64
	Index    uint64
	Variants []Variant
	// oldest protocol version that a node must speak to serve it; 0: V1
	Protocol uint32 `json:",omitempty"`
	Deleted  bool   `json:",omitempty"` // its files are deleted; the version number stays taken
	// number of the order that recalled it, or another release of its model; it is Deleted, too
	Recalled uint64 `json:",omitempty"`
	// kind of the label that it predicts; empty: boolean
	Label data.Kind `json:",omitempty"`
	// its variants were measured on made-up rows
	MadeUp bool `json:",omitempty"`

	From   uint64 `json:",omitempty"` // earlier release whose model it has; 0: it has one of its own
	By     string `json:",omitempty"` // operator who ordered it; empty: the job made it
	Canary Canary `json:",omitzero"`  // which nodes get it, if not all
}

// Task returns what the release's models are asked.
func (r *Release) Task() task.Task { return task.ByKind(r.Label) }

// Variant is one form of a release.
type Variant struct {
	Name       string
	Blob       Digest
	Bytes      uint64
	Published  bool
	Reason     string
	Evaluation Evaluation
}

// New returns the empty state, before genesis.
func New() *State {
	return &State{
		Tokens: map[string]Token{}, Nodes: map[string]Node{},
		Jobs: map[string]*Job{}, Releases: map[string][]Release{},
	}
}

// NodeNames returns the names of the enrolled nodes, sorted. An availability bitmap has one bit for
// each of them.
func (s *State) NodeNames() []string { return slices.Sorted(maps.Keys(s.Nodes)) }

// Coordinator returns a voter by name.
func (s *State) Coordinator(name string) (Coordinator, bool) {
	for _, c := range s.Coordinators {
		if c.Name == name {
			return c, true
		}
	}
	return Coordinator{}, false
}

// RosterVersion is the version of the list of coordinators: the raft index of its last change, or 1
// for the founders. It is never 0, so 0 can stand for no list.
func (s *State) RosterVersion() uint64 { return max(s.Voters, 1) }

// Majority is the number of voters that form a majority.
func (s *State) Majority() int { return len(s.Coordinators)/2 + 1 }

// JobSpec decodes a job's specification.
func (j *Job) JobSpec() (*choirv1.JobSpec, error) {
	spec := &choirv1.JobSpec{}
	if err := proto.Unmarshal(j.Spec, spec); err != nil {
		return nil, fmt.Errorf("decode specification of job %s: %w", j.Name, err)
	}
	return spec, nil
}

// MustSpec is JobSpec for jobs in a state. Their specifications were encoded when they were
// submitted, or checked when a snapshot was read, so it panics if one cannot be decoded.
func (j *Job) MustSpec() *choirv1.JobSpec {
	spec, err := j.JobSpec()
	if err != nil {
		panic(err)
	}
	return spec
}

// storeRounds stores the job's specification after its rounds have changed. The job must be the
// transition's own copy. Nothing that was parsed depends on the rounds, so that stays.
func (j *Job) storeRounds(spec *choirv1.JobSpec) (err error) {
	if j.Spec, err = (proto.MarshalOptions{Deterministic: true}).Marshal(spec); err != nil {
		return fmt.Errorf("%w: %v", ErrFormat, err)
	}
	return nil
}

// Current returns the job's last round, or nil if it has none. Current, Active and Find accept a
// nil Job, which stands for a deleted one.
func (j *Job) Current() *Round {
	if j == nil || len(j.Rounds) == 0 {
		return nil
	}
	return j.Rounds[len(j.Rounds)-1]
}

// Active returns the job's open round, or nil if there is none.
func (j *Job) Active() *Round {
	if r := j.Current(); r != nil && !r.Over() {
		return r
	}
	return nil
}

// Find returns one attempt at a round, or nil if the job does not have it.
func (j *Job) Find(number uint64, attempt uint32) *Round {
	if j == nil {
		return nil
	}
	for _, r := range slices.Backward(j.Rounds) {
		if r.Number == number && r.Attempt == attempt {
			return r
		}
	}
	return nil
}

// Closed returns the closed attempt at a round, or nil if there is none.
func (j *Job) Closed(number uint64) *Round {
	for _, r := range slices.Backward(j.Rounds) {
		if r.Number == number && r.Phase == PhaseClosed {
			return r
		}
	}
	return nil
}

// Ended reports whether the job has ended. It can still be continued, unless it is Final.
func (j *Job) Ended() bool {
	return j == nil || j.State == JobStopped || j.State == JobFinished || j.State == JobFailed
}

// Shown returns the job's state for people: JobQueued before the first round, JobResting while the
// job waits to train again, and State otherwise.
func (j *Job) Shown() string {
	switch {
	case j.State == JobRunning && len(j.Rounds) == 0:
		return JobQueued
	case j.State == JobRunning && j.Wakes > 0:
		return JobResting
	}
	return j.State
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

// Release returns a version of a model. Version 0 is the newest.
func (s *State) Release(model string, version uint64) (Release, bool) {
	rs := s.Releases[model]
	if version == 0 && len(rs) > 0 {
		return rs[len(rs)-1], true
	}
	i, ok := slices.BinarySearchFunc(rs, version,
		func(r Release, v uint64) int { return cmp.Compare(r.Version, v) })
	if !ok {
		return Release{}, false
	}
	return rs[i], true
}
