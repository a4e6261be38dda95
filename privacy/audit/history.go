package audit

import (
	"bytes"
	"crypto/ed25519"
	"crypto/sha256"
	"crypto/x509"
	"fmt"
	"time"

	"choir.example/privacy/seal"
)

// history is the state obtained by replaying a log from its first record. Its methods check each
// record against the rules of the coordinators' replicated state machine, as far as the records
// alone allow. The rules for rounds and releases are in rounds.go.
type history struct {
	genesis  *Genesis
	root     *x509.Certificate            // current root certificate
	roots    []RootReport                 // all roots, oldest first
	officers map[[32]byte]bool            // officers' keys; false if replaced
	keys     map[string]ed25519.PublicKey // current coordinators' public keys
	voters   map[string][][]byte          // current coordinators' certificates
	epochs   map[string]uint64            // last epoch that each coordinator announced
	tokens   map[string]*tokenHistory     // all created tokens, by id
	// tokenUses counts, for each public key, the single-use tokens that were redeemed with that
	// key. Tokens that have already been reported as reused are not counted.
	tokenUses map[string]int
	nodes     map[string]*Enrolled // enrolled nodes
	revoked   map[string]bool      // revoked nodes
	issuers   map[string][]byte    // issuing certificates of coordinators that joined
	// revokedCerts holds the fingerprints of revoked certificates and of removed coordinators'
	// certificates.
	revokedCerts map[string]bool
	joins        map[string]*JoinRequested // pending requests to join
	jobs         map[string]*jobHistory
	models       map[string]uint64 // last released version of each model
	releases     map[releaseKey]*Released
	canaries     map[string]uint64 // version of each model's canary release
	announced    *RolledOut        // rollout that is waiting for its Released record, or nil
	// updates holds the digests of all counted updates. A digest covers the attempt and the node,
	// so the same digest must never be counted twice in the whole log.
	updates  map[[32]byte]bool
	closed   int // number of closed rounds
	masked   maskedTotals
	restored uint64 // number of the last restore; 0 if there was none
	dates    dates
	before   [][]byte // records before the current one

	protocol uint32               // last recorded protocol version; 0 if there is none
	newest   map[string]*Released // each model's last release with a published variant

	day        int64                 // the log's last date, in days since 1970
	previous   Record                // the record before the current one
	attributed bool                  // true once the log contains an Acted record
	certified  map[[32]byte][]string // fingerprints of the known certificates for each person's key
	withdrawn  map[string]bool       // revoked nodes that withdrew voluntarily

	enrolledAgain map[string]bool // nodes that re-enrolled, so their labels may have changed

	ledger   Ledger
	capDelta string // delta of the cap, as written in the policy
	// uncharged holds the private jobs that still need a WrittenOff record, which charges for the
	// rounds that a restore may have lost.
	uncharged        map[string]bool
	approvalRequired bool   // whether every job needs an approval
	masks            Masks  // minimum secure aggregation that officers require of each round
	lastDecision     uint64 // number of the last officer decision

	orders   Orders
	recalled map[[32]byte]bool // recalled blobs; nil until the first recall
	weights  weightsIndex      // nil until the first Weights record
}

// replay checks each record in turn against the rules of the log. An error gives the index of the
// invalid record. The returned history includes all records before that one, and its genesis is nil
// if the first record is invalid.
func replay(records [][]byte) (*history, error) {
	h := &history{
		keys: map[string]ed25519.PublicKey{}, voters: map[string][][]byte{}, epochs: map[string]uint64{},
		tokens: map[string]*tokenHistory{}, tokenUses: map[string]int{}, nodes: map[string]*Enrolled{},
		revoked: map[string]bool{},
		issuers: map[string][]byte{}, revokedCerts: map[string]bool{}, joins: map[string]*JoinRequested{},
		officers: map[[32]byte]bool{}, uncharged: map[string]bool{}, newest: map[string]*Released{},
		jobs: map[string]*jobHistory{}, models: map[string]uint64{}, certified: map[[32]byte][]string{},
		releases: map[releaseKey]*Released{}, canaries: map[string]uint64{}, updates: map[[32]byte]bool{},
	}
	for i, b := range records {
		h.before = records[:i]
		r, err := Decode(b)
		if err == nil {
			err = h.apply(r)
		}
		if err != nil {
			return h, fmt.Errorf("record %d: %w", i, err)
		}
	}
	if h.genesis == nil {
		return h, fmt.Errorf("the log has no genesis record")
	}
	return h, nil
}

func (h *history) apply(r Record) error {
	if (h.genesis == nil) != (r.Kind() == KindGenesis) {
		return fmt.Errorf("%v is out of place: the genesis must be the first record and the only one of its kind", r.Kind())
	}
	if a := h.announced; a != nil && r.Kind() != KindReleased {
		return fmt.Errorf("the rollout of release %d of model %s is followed by %v instead of the "+
			"release record",
			a.Version, a.Model, r.Kind())
	}
	if err := h.checkPerson(r); err != nil {
		return err
	}
	if err := h.checkNotRecalled(r); err != nil {
		return err
	}
	if err := kinds[r.Kind()].apply(h, r); err != nil {
		return err
	}
	h.dates.read(len(h.before), r)
	h.ledger.Read(r)
	h.previous = r
	h.masked.add(r)
	return nil
}

// applyGenesis checks that the initial coordinators had valid certificates from the root when the
// federation was created.
func (h *history) applyGenesis(g *Genesis) error {
	root, err := x509.ParseCertificate(g.Root)
	if err == nil {
		err = root.CheckSignatureFrom(root)
	}
	if err != nil {
		return fmt.Errorf("root certificate: %w", err)
	}
	if root.Subject.CommonName != g.Cluster {
		return fmt.Errorf("the root certificate belongs to federation %q, not %q",
			root.Subject.CommonName, g.Cluster)
	}
	if !ascending(g.Coordinators, func(c Coordinator) string { return c.Name }) {
		return fmt.Errorf("the initial coordinators are not sorted or contain duplicates")
	}
	if !ascending(g.Officers, func(key [32]byte) string { return string(key[:]) }) {
		return fmt.Errorf("the officers' keys are not sorted or contain duplicates")
	}
	for _, c := range g.Coordinators {
		id, err := seal.VerifyChain(c.Chain, root, time.UnixMilli(g.TimeMS))
		if err != nil {
			return fmt.Errorf("certificate of coordinator %s: %w", c.Name, err)
		}
		if id.Role != seal.RoleCoordinator || id.Name != c.Name {
			return fmt.Errorf("the certificate of coordinator %s was issued to %s %s",
				c.Name, id.Role, id.Name)
		}
		if len(c.Chain) > 1 {
			return fmt.Errorf("certificate of coordinator %s: unexpected chain of %d certificates: %w",
				c.Name, len(c.Chain), seal.ErrForeign)
		}
		h.keys[c.Name], h.voters[c.Name] = id.Key, c.Chain
	}
	for _, key := range g.Officers {
		h.officers[key] = true
	}
	h.genesis, h.root = g, root
	h.roots = []RootReport{{Fingerprint: seal.Fingerprint(g.Root)}}
	return nil
}

func (h *history) announceEpoch(r *EpochAnnounced) error {
	key, ok := h.keys[r.Coordinator]
	switch {
	case !ok:
		return fmt.Errorf("an epoch key was announced by %s, which is not a coordinator", r.Coordinator)
	case r.Epoch <= h.epochs[r.Coordinator]:
		return fmt.Errorf("epoch %d of coordinator %s is not greater than its previous epoch %d",
			r.Epoch, r.Coordinator, h.epochs[r.Coordinator])
	case !seal.VerifyEpochKey(key, h.genesis.Cluster, r.Coordinator, r.Epoch, r.Recipient,
		r.Signature):
		return fmt.Errorf("epoch %d of %s: %w", r.Epoch, r.Coordinator, seal.ErrSignature)
	}
	h.epochs[r.Coordinator] = r.Epoch
	return nil
}

// tokenHistory is the state of a token.
type tokenHistory struct {
	role       string
	uses, left uint32 // total and remaining number of uses
	revoked    bool
}

func (h *history) createToken(r *TokenCreated) error {
	if h.tokens[r.ID] != nil {
		return fmt.Errorf("token %s was created twice", r.ID)
	}
	if r.Role != string(seal.RoleNode) && r.Role != string(seal.RoleCoordinator) {
		return fmt.Errorf("token %s is for role %q, but only nodes and coordinators can join "+
			"with a token",
			r.ID, r.Role)
	}
	if r.Uses == 1 || r.Uses > 0 && r.Role != string(seal.RoleNode) {
		return fmt.Errorf("token %s has an invalid number of uses (%d) for a %s", r.ID, r.Uses, r.Role)
	}
	uses := max(r.Uses, 1)
	h.tokens[r.ID] = &tokenHistory{role: r.Role, uses: uses, left: uses}
	return nil
}

// useToken checks that a token can be redeemed for the role and key, and records one use. Its
// errors are phrased to follow the word "with".
func (h *history) useToken(id string, role seal.Role, key []byte) error {
	token := h.tokens[id]
	switch {
	case token == nil:
		return fmt.Errorf("token %s, which was never created", id)
	case token.left == 0:
		return fmt.Errorf("token %s, which has no uses left", id)
	case token.revoked:
		return fmt.Errorf("token %s, which was revoked", id)
	case token.role != string(role):
		return fmt.Errorf("token %s, which is for a %s", id, token.role)
	case len(key) != ed25519.PublicKeySize:
		return fmt.Errorf("token %s and an invalid key of %d bytes", id, len(key))
	}
	token.left--
	if token.uses == 1 { // reuse of a single-use token can be recorded as an incident
		h.tokenUses[string(key)]++
	}
	return nil
}

func (h *history) enrol(r *Enrolled) error {
	if old := h.nodes[r.Node]; old != nil && (h.revoked[r.Node] || !bytes.Equal(old.Key, r.Key)) {
		// Re-enrolment is allowed only with the same key, for a node that returns after a long
		// absence.
		return fmt.Errorf("node %s enrolled twice", r.Node)
	}
	for name := range h.revoked {
		if bytes.Equal(h.nodes[name].Key, r.Key) {
			return fmt.Errorf("node %s enrolled with a key that was revoked", r.Node)
		}
	}
	if err := h.useToken(r.Token, seal.RoleNode, r.Key); err != nil {
		return fmt.Errorf("node %s enrolled with %w", r.Node, err)
	}
	if h.nodes[r.Node] != nil {
		set(&h.enrolledAgain, r.Node, true)
	}
	h.nodes[r.Node] = r
	return nil
}

// incident checks a record of a rejected update, which may be written after the attempt has ended.
// After a node's first incident in an attempt, only more severe incidents may be recorded.
func (h *history) incident(r *Incident) error {
	if r.Reason == ReasonTokenReuse {
		return h.tokenReused(r)
	}
	j := h.jobs[r.Job]
	switch {
	case !KnownReason(r.Reason):
		return fmt.Errorf("the incident of node %s has the unknown reason %q", r.Node, r.Reason)
	case j == nil || j.last == nil || j.last.Round != r.Round || j.last.Attempt != r.Attempt:
		return fmt.Errorf("the incident of node %s refers to round %d attempt %d of job %s, which is "+
			"not the job's latest attempt",
			r.Node, r.Round, r.Attempt, r.Job)
	case !j.last.invites(r.Node) && r.Reason != ReasonGroupSum:
		return fmt.Errorf("node %s has an incident in round %d of job %s but is not in that "+
			"round's cohort",
			r.Node, r.Round, r.Job)
	}
	if MaskingReason(r.Reason) {
		if err := j.last.maskingIncident(r); err != nil {
			return fmt.Errorf("incident %s of %s in round %d of job %s: %w",
				r.Reason, r.Node, r.Round, r.Job, err)
		}
	}
	if !Graver(r.Reason, j.last.refused[r.Node]) {
		return fmt.Errorf("node %s already has an equally or more severe incident in round %d of job %s",
			r.Node, r.Round, r.Job)
	}
	wantUpdates := r.Reason == ReasonEquivocation
	if wantUpdates && !differ(r.First, r.Second, sha256.Size) || !wantUpdates &&
		len(r.First)+len(r.Second) > 0 {
		return fmt.Errorf("incident of node %s: an equivocation (conflicting updates) must list two "+
			"different updates, and other incidents must list none", r.Node)
	}
	j.last.refused[r.Node] = r.Reason
	return nil
}

// tokenReused checks a record of a used token that was presented again with a different key. Each
// use of a token can be reported only once. The record contains both keys and the sender's name.
// The sender need not be enrolled.
func (h *history) tokenReused(r *Incident) error {
	if r.Job != "" || r.Round != 0 || r.Attempt != 0 ||
		!differ(r.First, r.Second, ed25519.PublicKeySize) || h.tokenUses[string(r.First)] == 0 {
		return fmt.Errorf("incident of node %s: invalid record of token reuse; expected a token that "+
			"was redeemed with one key and then presented with a different key", r.Node)
	}
	h.tokenUses[string(r.First)]--
	return nil
}

// differ reports whether a and b are two different values of n bytes.
func differ(a, b []byte, n int) bool { return len(a) == n && len(b) == n && !bytes.Equal(a, b) }

// ascending reports whether a list is sorted by name, without duplicates.
func ascending[T any](list []T, name func(T) string) bool {
	for i := 1; i < len(list); i++ {
		if name(list[i-1]) >= name(list[i]) {
			return false
		}
	}
	return true
}
