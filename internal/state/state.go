// Package state implements the state machine that the coordinators replicate with Raft. A [State]
// holds the members of the federation, its jobs and their rounds, the accepted updates, the
// releases, and the audit log that records all of this.
//
// The state changes only through [Apply], a pure function of the state and one command. Apply does
// not depend on the clock, random numbers, map iteration order or I/O, and no decision depends on a
// floating-point result. Every replica that applies the same log therefore has the same state, even
// when the log is replayed years later. A State is immutable: Apply returns a new one that shares
// all unchanged parts with the old one, so readers and snapshots only need to keep the pointer.
//
//	s := state.New()
//	s, err := state.Apply(s, index, term, command)
//
// Apply returns an error if it rejects a command. The error is deterministic too, so it is the same
// on every replica. A rejected command changes nothing, except that a few rejections are recorded
// as incidents.
//
// Use [Encode] to encode a command, and [State.Write] and [Read] to save and load snapshots.
package state

import (
	"cmp"
	"encoding/hex"
	"fmt"
	"maps"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/internal/eval/baseline"
	"choir.example/internal/eval/review"
	"choir.example/internal/sortedmap"
	"choir.example/model/task"
	"choir.example/privacy/audit"
)

// KeepRounds is the number of a job's recent rounds for which the state keeps full details, such as
// the list of accepted updates. At most this many abandoned attempts keep their details too.
// Coordinators need the details to tell a node whether its update was accepted.
const KeepRounds = 8

// Digest is a SHA-256 digest. Snapshots encode it in hex.
type Digest [32]byte

// IsZero reports whether the digest is all zeros, which means that it is not set.
func (d Digest) IsZero() bool { return d == Digest{} }

// String returns the digest in hex.
func (d Digest) String() string { return hex.EncodeToString(d[:]) }

// MarshalText encodes the digest in hex.
func (d Digest) MarshalText() ([]byte, error) { return []byte(d.String()), nil }

// UnmarshalText decodes a digest from hex.
func (d *Digest) UnmarshalText(b []byte) error {
	if hex.DecodedLen(len(b)) != len(d) {
		return fmt.Errorf("the digest has %d characters; expected 64", len(b))
	}
	_, err := hex.Decode(d[:], b)
	return err
}

// State is one version of the replicated state. Its fields are read-only.
type State struct {
	Index        uint64 // Raft index of the last command applied
	Cluster      string
	Root         []byte // root certificate, DER
	Coordinators []Coordinator
	Tokens       map[string]Token
	Nodes        map[string]Node
	// Roster is the version of the list of nodes. It is incremented when a node is added or
	// revoked.
	Roster   uint64
	Jobs     map[string]*Job
	Releases map[string][]Release // Releases maps each model's name to its releases, oldest first.
	Log      audit.Log

	// Voters is the Raft index of the last change to the coordinators or their certificates. It is
	// 0 if they have not changed since the federation was created.
	Voters uint64          `json:",omitempty"`
	Joins  map[string]Join `json:",omitempty"` // requests to become a coordinator, by name
	// Revoked holds the hex fingerprints of the revoked certificates of people and removed
	// coordinators.
	Revoked map[string]bool `json:",omitempty"`

	Deleted map[string]bool `json:",omitempty"` // names of deleted jobs; they cannot be reused
	// Protocol is the federation's current protocol version, where 0 means version 1. Read it with
	// the method State.Speaks.
	Protocol uint32 `json:",omitempty"`

	// Roots holds the federation's former root certificates, oldest first.
	Roots []EarlierRoot `json:",omitempty"`
	// Officers holds the privacy officers, keyed by the hex SHA-256 digest of their public keys.
	Officers map[string]Officer `json:",omitempty"`

	Restored Restoration `json:",omitzero"`
	// RosterChain holds the history of the list of coordinators, oldest version first. It is
	// recorded only from protocol version 3 on.
	RosterChain []audit.RosterLink `json:",omitempty"`

	Ledger audit.Ledger `json:",omitzero"`
	Policy Policy       `json:",omitzero"`
	Day    int64        `json:",omitempty"` // last date in the audit log, in days since 1970

	Orders audit.Orders `json:",omitempty"`
	Moves  audit.Moves  `json:",omitempty"`
	// Replacements lists the moves in which the successor kept the old node's place, oldest first.
	Replacements []Replacement `json:",omitempty"`
	// Named becomes true when the audit log first records which person performed an action. From
	// then on, every action by a person must be recorded with that person's name.
	Named bool `json:",omitempty"`

	// Weights maps the hex digest of a model file to the digest of the weights in it. It covers the
	// variants of releases and the initial models of jobs.
	Weights map[string]Digest `json:",omitempty"`

	// Backers maps each model's name to the nodes that have evaluated its releases.
	Backers map[string]Backers `json:",omitempty"`

	// Tables is keyed by Job.Table. For each table, it records the nodes that have reported results
	// without secure aggregation, and the fixed sets of nodes whose results are always summed
	// together.
	Tables map[string]TableReports `json:",omitempty"`
	// Local lists the nodes in a coordinator's own directory, sorted by name. It never shrinks.
	Local []string `json:",omitempty"`

	// Devices holds the enrolled devices, which Nodes omits, and RevokedDevices those that were
	// revoked or have left. DeviceTokens holds their tokens, which Tokens omits. These maps are too
	// large to copy on each change. See State.Member and State.Token.
	Devices        sortedmap.Map[Node]  `json:",omitzero"`
	RevokedDevices sortedmap.Map[Node]  `json:",omitzero"`
	DeviceTokens   sortedmap.Map[Token] `json:",omitzero"`
}

// Coordinator describes a coordinator that is a voting member of the Raft group.
type Coordinator struct {
	Name    string
	Address string
	Chain   [][]byte // the coordinator's certificate chain, leaf first
	Epoch   EpochKey // newest epoch key; zero until one is announced

	// Issuer is the DER certificate with which the coordinator issues other certificates. It is
	// empty for the coordinators that the federation was created with.
	Issuer []byte `json:",omitempty"`
	// Epochs holds the coordinator's older epoch keys that open rounds still use, oldest first.
	Epochs []EpochKey `json:",omitempty"`
}

// Join is a machine's request to become a coordinator. It stays pending until the holder of the
// federation's root key has issued certificates for the machine's keys.
type Join struct {
	Token     string
	Address   string
	Key       []byte // Ed25519 public key that identifies the machine
	IssuerKey []byte // Ed25519 public key for the machine's role as certificate issuer
	Time      int64  // time of the request, in Unix milliseconds
}

// EpochKey is a coordinator's short-lived public key, to which nodes encrypt their updates. It is
// signed by the coordinator.
type EpochKey struct {
	Epoch     uint64
	Recipient string
	Signature []byte
}

// Node is an enrolled node.
type Node struct {
	Key      []byte // Ed25519 public key
	Token    string
	Labels   map[string]string
	Reserved uint32 // number of open training rounds that have invited the node
	// Spent is the number of training rounds that have used an update from the node. A job's
	// budget_rounds setting limits it.
	Spent   uint32
	Revoked bool `json:",omitempty"`
	// Withdrawn is the index of the audit record with which the node left the federation, or 0 if
	// it has not left. A node that has left is also Revoked.
	Withdrawn uint64 `json:",omitempty"`
	// Renewed is the time of a device's last recorded enrolment or renewal, in Unix milliseconds.
	Renewed int64 `json:",omitempty"`
}

// Release is one version of a model.
type Release struct {
	Model    string
	Version  uint64
	Job      string
	Round    uint64
	Index    uint64
	Variants []Variant
	// Protocol is the oldest protocol version that a node must support to serve the release. 0
	// means version 1.
	Protocol uint32 `json:",omitempty"`
	// Deleted is true if the release's model files were deleted. Its version number is never
	// reused.
	Deleted bool `json:",omitempty"`
	// Recalled is the number of the recall order that applies to this release, or 0 if there is
	// none. An order applies to all releases with the same model file. A recalled release is also
	// Deleted.
	Recalled uint64 `json:",omitempty"`
	// Label is the kind of label that the model predicts. Empty means boolean.
	Label schemas.Kind `json:",omitempty"`
	// MadeUp is true if the variants were evaluated on synthetic rows.
	MadeUp bool `json:",omitempty"`

	// From is set if the release is a rollback. It is the earlier version whose model is released
	// again.
	From uint64 `json:",omitempty"`
	By   string `json:",omitempty"` // operator who requested the rollback, if any
	// Hold says why the release gate holds the release. It is nil for any other release.
	Hold *Hold `json:",omitempty"`
	// Forced is true if From is a held release.
	Forced bool `json:",omitempty"`
	// Canary selects the nodes that receive the release. The zero value means all nodes.
	Canary Canary `json:",omitzero"`

	// Train selects the recent rows on which the model was trained. The zero value means all rows.
	Train review.Window `json:",omitzero"`
	// Validation selects the recent validation rows on which the model was evaluated. The zero value
	// means all validation rows.
	Validation review.Window `json:"Judge,omitzero"`
	// Time is when a recurring job first released this model, in Unix milliseconds, or 0 if
	// unknown.
	Time int64 `json:",omitempty"`

	// Backtest is the backtest that the job had when it made the release.
	Backtest baseline.Backtest `json:",omitzero"`

	// ForDevices is true if a device job made the release. Devices receive no other releases.
	ForDevices bool `json:",omitempty"`
	// Unmeasured is true if the variants have no evaluations, because no fixed set was complete.
	Unmeasured bool `json:",omitempty"`
	// Personalise is true if each node should adapt this release to its own rows.
	Personalise bool `json:",omitempty"`
	// WasPlain is true if the release came from a job that was neither masked nor private. It is
	// filled in only when that job is deleted, and only from protocol version 4 on.
	WasPlain bool `json:",omitempty"`
	// WasPrivate is set when the job that made the release is deleted. It is true if the model was
	// trained entirely with differential privacy (see State.IsPrivate). It is recorded from
	// protocol version 5 on.
	WasPrivate bool `json:",omitempty"`

	// Code is the digest of the trainer's code, if the release names any.
	Code string `json:",omitempty"`
	// Encoders holds the blobs of the text encoders that a node needs to serve the release.
	Encoders []Digest `json:",omitempty"`
}

// Task returns the release's kind of prediction task, such as classification or regression. The
// task determines which metrics apply.
func (r *Release) Task() task.Task { return task.ByKind(r.Label) }

// Variant is one form of a release's model, such as float32 or int8. If it is not published, Reason
// explains why.
type Variant struct {
	Name       string
	Blob       Digest
	Bytes      uint64
	Published  bool
	Reason     string
	Evaluation Evaluation
}

// New returns an empty state. The first command applied to it must be Genesis, which creates the
// federation.
func New() *State {
	return &State{
		Tokens: map[string]Token{}, Nodes: map[string]Node{},
		Jobs: map[string]*Job{}, Releases: map[string][]Release{},
	}
}

// NodeNames returns the sorted names of all enrolled nodes. The bitmap of available nodes in an
// OpenRound command uses this order.
func (s *State) NodeNames() []string { return slices.Sorted(maps.Keys(s.Nodes)) }

// Coordinator returns the coordinator with the given name, and whether it exists.
func (s *State) Coordinator(name string) (Coordinator, bool) {
	for _, c := range s.Coordinators {
		if c.Name == name {
			return c, true
		}
	}
	return Coordinator{}, false
}

// RosterVersion returns the version of the list of coordinators: the Raft index of its last change,
// or 1 for the initial list. It is never 0, so callers can use 0 to mean no list.
func (s *State) RosterVersion() uint64 { return max(s.Voters, 1) }

// Majority returns the number of coordinators that form a majority.
func (s *State) Majority() int { return len(s.Coordinators)/2 + 1 }

// Release returns the given version of a model. Version 0 selects the newest release, published or
// not.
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
