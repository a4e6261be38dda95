package audit

import (
	"bytes"
	"crypto/ed25519"
	"crypto/sha256"
	"crypto/x509"
	"fmt"
	"time"

	"choir.example/internal/protocol/device"
	"choir.example/privacy/seal"
)

// history is the verifier's state after replaying a log from its first record. Its methods check
// that each record follows the rules that the coordinators must obey. They can check only the rules
// for which the log contains enough information. The rules for rounds and releases are in
// rounds.go.
type history struct {
	genesis *Genesis
	root    *x509.Certificate // current root certificate
	roots   []RootReport      // all root certificates, oldest first
	// officers holds the fingerprint of every officer key ever admitted. The value is false if the
	// key has been replaced.
	officers map[[32]byte]bool
	keys     map[string]ed25519.PublicKey // current coordinators' public keys
	voters   map[string][][]byte          // current coordinators' certificates
	epochs   map[string]uint64            // number of each coordinator's latest epoch key
	tokens   map[string]*tokenHistory     // all join tokens ever created, by id
	// tokenUses counts the single-use join tokens that each public key has redeemed. It is used to
	// check incidents that report a reused token. Each such incident decrements the count, so a
	// token can be reported only once.
	tokenUses map[string]int
	nodes     map[string]*Enrolled // enrolled nodes
	revoked   map[string]bool      // revoked nodes
	// revokedKeys holds the public keys of the revoked nodes.
	revokedKeys map[string]bool
	// `issuers` maps each coordinator's name to the certificate with which it issues other
	// certificates. The log's first record (Genesis) does not provide these certificates for the
	// initial coordinators.
	issuers map[string][]byte
	// revokedCerts holds the fingerprints of revoked certificates and of removed coordinators'
	// certificates.
	revokedCerts map[string]bool
	joins        map[string]*JoinRequested // pending requests to become a coordinator, by name
	jobs         map[string]*jobHistory
	models       map[string]uint64 // last released version of each model
	releases     map[releaseKey]*Released
	// releasedFiles holds the float32 model of every release.
	releasedFiles map[[32]byte]bool
	canaries      map[string]uint64 // version of each model's canary release
	// `announced` holds a RolledOut record that announces a new release, until the matching
	// Released record follows. It is nil at other times.
	announced *RolledOut
	// updates holds the digests of all accepted updates. An update's digest depends on its attempt
	// and its node, so no digest may be accepted twice in the whole log.
	updates  map[[32]byte]bool
	closed   int // number of closed rounds
	masked   maskedTotals
	restored uint64 // number of the last restore; 0 if there was none
	dates    dates
	before   [][]byte // records before the current one

	protocol uint32 // last recorded protocol version; 0 if there is none
	// newest holds the latest release of each model, ignoring releases that have no published
	// variant.
	newest map[string]*Released

	day      int64  // the most recent date in the log, in days since 1970
	previous Record // the record before the current one
	// attributed is true once the log contains an Acted record. From then on, every action by a
	// person needs such a record.
	attributed bool
	// certified maps the fingerprint of a person's key to the fingerprints of that key's
	// certificates in the log.
	certified map[[32]byte][]string
	withdrawn map[string]bool // revoked nodes that withdrew voluntarily

	// enrolledAgain holds the nodes that have enrolled more than once. Their node labels may have
	// changed in the process.
	enrolledAgain map[string]bool

	ledger Ledger
	// capDelta is the delta of the federation's cap on epsilon, as the officer's policy states it.
	capDelta string
	// A restore from a backup may lose rounds that spent privacy budget. For each private job that
	// was running in the backup, a WrittenOff record must charge for those rounds. `uncharged`
	// holds the jobs that still lack this record. No round may open until the map is empty.
	uncharged        map[string]bool
	approvalRequired bool // whether every job needs an approval
	// masks holds the weakest secure aggregation settings that the officers' policy allows.
	masks        Masks
	lastDecision uint64 // number of the last officer decision

	orders Orders
	moves  Moves

	replaced []*KeyReplaced
	// recalled holds the digests of the model files that were recalled. It is nil until the first
	// recall order.
	recalled map[[32]byte]bool
	// weights maps the digest of a model file to the digest of its weights. It is nil until the
	// first Weights record.
	weights weightsIndex
}

// replay checks each record in turn against the rules of the log. If a record is invalid, the error
// gives its index, and the returned history includes only the records before it. The history's
// genesis field is nil if the first record is invalid.
func replay(records [][]byte) (*history, error) {
	h := &history{
		keys: map[string]ed25519.PublicKey{}, voters: map[string][][]byte{}, epochs: map[string]uint64{},
		tokens: map[string]*tokenHistory{}, tokenUses: map[string]int{}, nodes: map[string]*Enrolled{},
		revoked: map[string]bool{},
		issuers: map[string][]byte{}, revokedCerts: map[string]bool{}, joins: map[string]*JoinRequested{},
		officers: map[[32]byte]bool{}, uncharged: map[string]bool{}, newest: map[string]*Released{},
		jobs: map[string]*jobHistory{}, models: map[string]uint64{}, certified: map[[32]byte][]string{},
		releasedFiles: map[[32]byte]bool{},
		releases:      map[releaseKey]*Released{}, canaries: map[string]uint64{}, updates: map[[32]byte]bool{},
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
	if err := h.checkAfterReplacement(r); err != nil {
		return err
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
	if r.Role != string(seal.RoleNode) && r.Role != string(seal.RoleCoordinator) &&
		r.Role != device.Role {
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

// useToken checks that a join token can be redeemed for the role and key, and records one use. Its
// errors complete a sentence such as "node north enrolled with ...".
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
	// Remember which key redeemed a single-use token, so that a later incident about the token's
	// reuse can be checked.
	if token.uses == 1 {
		h.tokenUses[string(key)]++
	}
	return nil
}

func (h *history) enrol(r *Enrolled) error {
	if old := h.nodes[r.Node]; old != nil && (h.revoked[r.Node] || !bytes.Equal(old.Key, r.Key)) {
		// A node may enrol again, for example after a long absence, but only if it keeps its key
		// and has not been revoked.
		return fmt.Errorf("node %s enrolled twice", r.Node)
	}
	if h.revokedKeys[string(r.Key)] {
		return fmt.Errorf("node %s enrolled with a key that was revoked", r.Node)
	}
	role := seal.RoleNode
	if r.Node == device.Name(r.Key) {
		role = device.Role
	} else if device.IsName(r.Node) {
		return fmt.Errorf("node %s enrolled under a device name that does not match its key", r.Node)
	}
	if err := h.useToken(r.Token, role, r.Key); err != nil {
		return fmt.Errorf("node %s enrolled with %w", r.Node, err)
	}
	if h.nodes[r.Node] != nil {
		set(&h.enrolledAgain, r.Node, true)
	}
	h.nodes[r.Node] = r
	return nil
}

// incident checks an Incident record, such as one for a rejected update. The record may be written
// after the attempt has ended. If the node already has an incident in that attempt, the new
// incident must be more severe.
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

// tokenReused checks an incident in which a join token was redeemed with one public key and later
// presented with another. The record contains both keys and the name of the second sender, who need
// not be enrolled. Each use of a token can be reported only once.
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
