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
	"choir.example/internal/eval/review"
	"choir.example/model/task"
	"choir.example/privacy/audit"
)

// KeepRounds is the number of a job's recent closed rounds whose details, such as the accepted
// updates, stay in the state. The same number applies to abandoned attempts. Coordinators need
// these details to issue receipts and refusals.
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
	Roster       uint64 // incremented when a node is added or revoked
	Jobs         map[string]*Job
	Releases     map[string][]Release // by model name, version 1 first
	Log          audit.Log

	// Voters is the Raft index of the last change to the coordinators or their certificates. It is
	// 0 if they have not changed since the federation was created.
	Voters uint64          `json:",omitempty"`
	Joins  map[string]Join `json:",omitempty"` // requests to become a coordinator, by name
	// Revoked holds the hex fingerprints of the revoked certificates of people and removed
	// coordinators.
	Revoked map[string]bool `json:",omitempty"`

	Deleted map[string]bool `json:",omitempty"` // names of deleted jobs; they cannot be reused
	// Protocol is the protocol version in force, where 0 means version 1. Use Speaks to read it.
	Protocol uint32 `json:",omitempty"`

	Roots    []EarlierRoot      `json:",omitempty"` // replaced roots, oldest first
	Officers map[string]Officer `json:",omitempty"` // keyed by the hex SHA-256 of the public key

	Restored Restoration `json:",omitzero"`
	// RosterChain holds every list of coordinators since protocol version 3, oldest first.
	RosterChain []audit.RosterLink `json:",omitempty"`

	Ledger audit.Ledger `json:",omitzero"`
	Policy Policy       `json:",omitzero"`
	Day    int64        `json:",omitempty"` // last date in the audit log, in days since 1970

	Orders audit.Orders `json:",omitempty"`
	Named  bool         `json:",omitempty"` // true once every action must record who took it

	// Weights maps the hex digest of a model file to the digest of the weights in it. It covers the
	// variants of releases and the initial models of jobs.
	Weights map[string]Digest `json:",omitempty"`

	Backers map[string]Backers `json:",omitempty"` // nodes that evaluated each model, by model name

	Tables map[string]TableReports `json:",omitempty"` // by Job.Table
}

// Coordinator describes a coordinator that is a voting member of the Raft group.
type Coordinator struct {
	Name    string
	Address string
	Chain   [][]byte // identity certificate, leaf first
	Epoch   EpochKey // newest epoch key; zero until one is announced

	Issuer []byte     `json:",omitempty"` // issuing certificate, DER; empty for initial coordinators
	Epochs []EpochKey `json:",omitempty"` // older keys that open rounds still use, oldest first
}

// Join is a machine's request to become a coordinator. It stays pending until the root has
// certified the machine's keys.
type Join struct {
	Token     string
	Address   string
	Key       []byte // Ed25519 public key for its identity certificate
	IssuerKey []byte // Ed25519 public key for its issuing certificate
	Time      int64  // Unix milliseconds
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
	Spent    uint32 // number of training rounds charged to the node
	Revoked  bool   `json:",omitempty"`
	// Withdrawn is the index of the audit record with which the node left the federation, or 0 if
	// it has not left. A node that has left is also Revoked.
	Withdrawn uint64 `json:",omitempty"`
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
	Deleted  bool   `json:",omitempty"` // its files were deleted; the version is not reused
	// Recalled is the number of the order that recalled this release or another one with the same
	// model file, or 0. A recalled release is also Deleted.
	Recalled uint64 `json:",omitempty"`
	// Label is the kind of label that the model predicts. Empty means boolean.
	Label schemas.Kind `json:",omitempty"`
	// MadeUp is true if the variants were evaluated on synthetic rows.
	MadeUp bool `json:",omitempty"`

	From   uint64 `json:",omitempty"` // for a rollback, the version that it restores; otherwise 0
	By     string `json:",omitempty"` // operator who requested the rollback, if any
	Canary Canary `json:",omitzero"`  // which nodes receive it; zero means all

	Train review.Window `json:",omitzero"` // the rows that the model was trained on
	Judge review.Window `json:",omitzero"` // the validation rows that it was evaluated on
	// Time is when a recurring job first released this model, in Unix milliseconds, or 0 if
	// unknown.
	Time int64 `json:",omitempty"`

	Personalise bool `json:",omitempty"` // nodes train a personal model from this release
	// WasPlain is true if the release's job has been deleted and was neither masked nor private. It
	// is recorded from protocol version 4 on.
	WasPlain bool `json:",omitempty"`
	// WasPrivate is true if the release's job has been deleted and State.IsPrivate was true for the
	// release. It is recorded from protocol version 5 on.
	WasPrivate bool `json:",omitempty"`

	Encoders []Digest `json:",omitempty"` // blobs of the text encoders that its models need
}

// Task returns the release's prediction task, which defines its metrics.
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

// New returns the empty state, to which the genesis command is applied first.
func New() *State {
	return &State{
		Tokens: map[string]Token{}, Nodes: map[string]Node{},
		Jobs: map[string]*Job{}, Releases: map[string][]Release{},
	}
}

// NodeNames returns the names of the enrolled nodes, sorted. An availability bitmap has one bit for
// each of them.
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
