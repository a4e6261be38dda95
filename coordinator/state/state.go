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

	"choir.example/internal/data/schemas"
	"choir.example/internal/eval/review"
	"choir.example/model/task"
	"choir.example/privacy/audit"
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

	// of the variants of releases and the first models of jobs, by blob in hex
	Weights map[string]Digest `json:",omitempty"`

	Backers map[string]Backers `json:",omitempty"` // by model name

	Tables map[string]TableReports `json:",omitempty"` // by Job.Table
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
	Label schemas.Kind `json:",omitempty"`
	// its variants were measured on synthetic rows
	MadeUp bool `json:",omitempty"`

	From   uint64 `json:",omitempty"` // earlier release whose model it has; 0: it has one of its own
	By     string `json:",omitempty"` // operator who ordered it; empty: the job made it
	Canary Canary `json:",omitzero"`  // which nodes get it, if not all

	Train review.Window `json:",omitzero"` // the rows that its model learnt from
	Judge review.Window `json:",omitzero"` // the validation rows of its figures
	// when a recurring job first released its model, in Unix milliseconds; 0: unknown
	Time int64 `json:",omitempty"`

	Personalise bool `json:",omitempty"` // nodes adapt it to their own rows
	// its job is deleted, and was neither masked nor private; noted since protocol V4
	WasPlain bool `json:",omitempty"`
	// its job is deleted, and State.IsPrivate held for it; noted since protocol V5
	WasPrivate bool `json:",omitempty"`

	Encoders []Digest `json:",omitempty"` // blobs that its models need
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
