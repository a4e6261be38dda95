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

// history is the state that follows from the records, replayed from the first. Its methods check
// each record against the rules of the replicated state, as far as this is possible from the
// records alone. For rounds and releases see rounds.go.
type history struct {
	genesis  *Genesis
	root     *x509.Certificate            // the present root
	roots    []RootReport                 // all roots, oldest first
	officers map[[32]byte]bool            // officers' keys; false if replaced
	keys     map[string]ed25519.PublicKey // present coordinators' keys
	voters   map[string][][]byte          // present coordinators' certificates
	epochs   map[string]uint64            // last epoch that each coordinator announced
	tokens   map[string]*tokenHistory     // created tokens
	// for each public key the number of tokens used with it, without those that came back
	tokenUses map[string]int
	nodes     map[string]*Enrolled // enrolled nodes
	revoked   map[string]bool      // revoked nodes
	issuers   map[string][]byte    // issuing certificates of coordinators that joined
	// fingerprints of revoked certificates and of those of removed coordinators
	revokedCerts map[string]bool
	joins        map[string]*JoinRequested // pending requests to join
	jobs         map[string]*jobHistory
	models       map[string]uint64 // last released version of each model
	releases     map[releaseKey]*Released
	canaries     map[string]uint64 // by model: release that only some nodes get
	announced    *RolledOut        // if the next record must be its release
	// digests of counted updates. A digest covers the attempt and the node, so an update counts only
	// once ever
	updates  map[[32]byte]bool
	closed   int // number of closed rounds
	masked   maskedTotals
	restored uint64 // number of the last restore, 0 without one
	dates    dates
	before   [][]byte // records before the present one

	protocol uint32               // last recorded protocol version, 0 without one
	newest   map[string]*Released // by model: last release with a published variant

	day        int64                 // of the last date, counted from 1970
	previous   Record                // the record before the present one
	attributed bool                  // whether acts have their persons
	certified  map[[32]byte][]string // by a person's key: fingerprints of its known certificates
	withdrawn  map[string]bool       // revoked nodes that have left by themselves

	enrolledAgain map[string]bool // nodes whose labels may have changed

	ledger           Ledger
	capDelta         string          // as the policy states it
	uncharged        map[string]bool // private jobs that are still to be written off after a restore
	approvalRequired bool            // whether every job needs an approval
	masks            Masks           // least that officers require of each round
	lastDecision     uint64          // number of the last decision of an officer

	orders   Orders
	recalled map[[32]byte]bool // blobs; nil before the first recall
	weights  weightsIndex      // nil before the first are recorded
}

// replay checks that the records tell a history that the rules allow. Errors name the record. The
// history contains everything before the error; its genesis is nil if the first record was invalid.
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
		return h, fmt.Errorf("no genesis record")
	}
	return h, nil
}

func (h *history) apply(r Record) error {
	if (h.genesis == nil) != (r.Kind() == KindGenesis) {
		return fmt.Errorf("%v is out of place: the genesis must be the first record and the only one of its kind", r.Kind())
	}
	if a := h.announced; a != nil && r.Kind() != KindReleased {
		return fmt.Errorf("release %d of model %s was rolled out, and %v follows instead of its record",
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

// applyGenesis checks that the root had certified the founding coordinators at that time.
func (h *history) applyGenesis(g *Genesis) error {
	root, err := x509.ParseCertificate(g.Root)
	if err == nil {
		err = root.CheckSignatureFrom(root)
	}
	if err != nil {
		return fmt.Errorf("root certificate: %w", err)
	}
	if root.Subject.CommonName != g.Cluster {
		return fmt.Errorf("the root certificate is of federation %q, not %q",
			root.Subject.CommonName, g.Cluster)
	}
	if !ascending(g.Coordinators, func(c Coordinator) string { return c.Name }) {
		return fmt.Errorf("the founding coordinators are not a sorted set")
	}
	if !ascending(g.Officers, func(key [32]byte) string { return string(key[:]) }) {
		return fmt.Errorf("the officers' keys are not a sorted set")
	}
	for _, c := range g.Coordinators {
		id, err := seal.VerifyChain(c.Chain, root, time.UnixMilli(g.TimeMS))
		if err != nil {
			return fmt.Errorf("certificate of coordinator %s: %w", c.Name, err)
		}
		if id.Role != seal.RoleCoordinator || id.Name != c.Name {
			return fmt.Errorf("certificate of coordinator %s: it is of %s %s", c.Name, id.Role, id.Name)
		}
		if len(c.Chain) > 1 {
			return fmt.Errorf("certificate of coordinator %s: a chain of %d: %w",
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
		return fmt.Errorf("epoch key of %s, which is not a coordinator", r.Coordinator)
	case r.Epoch <= h.epochs[r.Coordinator]:
		return fmt.Errorf("epoch %d of %s does not follow %d",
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
	uses, left uint32 // number of admissions, in all and left
	revoked    bool
}

func (h *history) createToken(r *TokenCreated) error {
	if h.tokens[r.ID] != nil {
		return fmt.Errorf("token %s was created twice", r.ID)
	}
	if r.Role != string(seal.RoleNode) && r.Role != string(seal.RoleCoordinator) {
		return fmt.Errorf("token %s is for role %q: only nodes and coordinators come by token",
			r.ID, r.Role)
	}
	if r.Uses == 1 || r.Uses > 0 && r.Role != string(seal.RoleNode) {
		return fmt.Errorf("token %s is for %d uses of a %s", r.ID, r.Uses, r.Role)
	}
	uses := max(r.Uses, 1)
	h.tokens[r.ID] = &tokenHistory{role: r.Role, uses: uses, left: uses}
	return nil
}

// useToken uses a token with a key.
func (h *history) useToken(id string, role seal.Role, key []byte) error {
	token := h.tokens[id]
	switch {
	case token == nil:
		return fmt.Errorf("token %s, which was never created", id)
	case token.left == 0:
		return fmt.Errorf("token %s, which was used before", id)
	case token.revoked:
		return fmt.Errorf("token %s, which was revoked", id)
	case token.role != string(role):
		return fmt.Errorf("token %s, which is for a %s", id, token.role)
	case len(key) != ed25519.PublicKeySize:
		return fmt.Errorf("token %s and a key of %d bytes", id, len(key))
	}
	token.left--
	if token.uses == 1 { // if a token for a single use comes back, it is an incident
		h.tokenUses[string(key)]++
	}
	return nil
}

func (h *history) enrol(r *Enrolled) error {
	if old := h.nodes[r.Node]; old != nil && (h.revoked[r.Node] || !bytes.Equal(old.Key, r.Key)) {
		// a node may enrol again with its own key after a long absence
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

// incident checks that a node's update was refused, which may be recorded after the end of the
// attempt. After a node's first incident in an attempt, only graver ones are recorded.
func (h *history) incident(r *Incident) error {
	if r.Reason == ReasonTokenReuse {
		return h.tokenReused(r)
	}
	j := h.jobs[r.Job]
	switch {
	case !KnownReason(r.Reason):
		return fmt.Errorf("incident of node %s for %q, which is not a known reason", r.Node, r.Reason)
	case j == nil || j.last == nil || j.last.Round != r.Round || j.last.Attempt != r.Attempt:
		return fmt.Errorf("incident of node %s in round %d attempt %d of job %s, which is not its last",
			r.Node, r.Round, r.Attempt, r.Job)
	case !j.last.invites(r.Node) && r.Reason != ReasonGroupSum:
		return fmt.Errorf("incident of node %s in round %d of job %s, which is not in its cohort",
			r.Node, r.Round, r.Job)
	}
	if MaskingReason(r.Reason) {
		if err := j.last.maskingIncident(r); err != nil {
			return fmt.Errorf("incident %s of %s in round %d of job %s: %w",
				r.Reason, r.Node, r.Round, r.Job, err)
		}
	}
	if !Graver(r.Reason, j.last.refused[r.Node]) {
		return fmt.Errorf("incident of node %s in round %d of job %s: it has one already",
			r.Node, r.Round, r.Job)
	}
	wantUpdates := r.Reason == ReasonEquivocation
	if wantUpdates && !differ(r.First, r.Second, sha256.Size) || !wantUpdates &&
		len(r.First)+len(r.Second) > 0 {
		return fmt.Errorf("incident of node %s: an equivocation has two different updates, and no other incident has any", r.Node)
	}
	j.last.refused[r.Node] = r.Reason
	return nil
}

// tokenReused checks that a used token came back with another key, once. The record names the
// sender, who need not be enrolled, and both keys.
func (h *history) tokenReused(r *Incident) error {
	if r.Job != "" || r.Round != 0 || r.Attempt != 0 ||
		!differ(r.First, r.Second, ed25519.PublicKeySize) || h.tokenUses[string(r.First)] == 0 {
		return fmt.Errorf("incident of node %s: no token was used with the first key and came back with another one", r.Node)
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
