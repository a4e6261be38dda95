package audit

import (
	"crypto/sha256"
	"crypto/x509"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"choir.example/internal/encoding/canon"
	"choir.example/internal/protocol/device"
	"choir.example/privacy/seal"
)

// Values of Order.Action.
const (
	OrderRecall = "recall" // all nodes stop serving a release and destroy it
	// OrderErase makes the listed nodes erase one customer's rows. The customer's id is in the blob
	// that Order.Secret identifies.
	OrderErase = "erase"
	// OrderEraseDevice makes one device destroy all its rows. It is an action of its own, so that an
	// older device rejects it instead of confirming it.
	OrderEraseDevice = "erase-device"
	// OrderClose stops waiting for one former member, whose erasures become OutcomeUnverified. No
	// node receives it.
	OrderClose = "close"
)

const domainOrder = "choir/order/v1"

// Order is an erasure order or a recall order that a person signs and nodes carry out. It includes
// the signer's certificate, so a node can verify it against the root without trusting a
// coordinator.
type Order struct {
	Cluster string
	Number  uint64 // sequence number; see Orders.Next
	Action  string
	Reason  string

	// Model, Version, Job and Blobs are set for a recall order. They identify the release, the job
	// that created it, and the file of each variant. Job and Blobs are empty if the release is
	// missing from the log because the coordinators were restored from an older backup.
	Model   string
	Version uint64
	Job     string
	Blobs   [][32]byte

	Nodes []string // Nodes lists, in sorted order, the nodes that must carry out an erasure order.
	// Secret is set for an erasure order. It is the digest of the blob that contains the customer's
	// id. The id itself is kept out of the log.
	Secret [32]byte
	// Repeats is set if an erasure order is issued again for the same customer. It is the number of
	// the first order for that customer, and is 0 otherwise. The log contains no customer ids, so
	// only the signer can confirm that both orders refer to the same customer.
	Repeats uint64

	By        string   // the signer's name, as in the certificate
	TimeMS    int64    // according to the signer's clock
	Chain     [][]byte // the signer's certificate
	Signature []byte
}

// Kind returns kindOrder.
func (*Order) Kind() Kind { return kindOrder }

func (r *Order) visit(v visitor) {
	r.statement(v)
	v.bytes(&r.Signature)
}

func (r *Order) statement(v visitor) {
	v.str(&r.Cluster)
	v.uint(&r.Number)
	v.str(&r.Action)
	v.str(&r.Reason)
	v.str(&r.Model)
	v.uint(&r.Version)
	v.str(&r.Job)
	list(v, &r.Blobs, v.digest)
	list(v, &r.Nodes, v.str)
	v.digest(&r.Secret)
	v.uint(&r.Repeats)
	v.str(&r.By)
	v.int(&r.TimeMS)
	list(v, &r.Chain, v.bytes)
}

func (r *Order) message() []byte {
	var w canon.Writer
	r.statement(&writer{&w})
	return w.Buf
}

// Sign signs the order and attaches the signer's certificate. r.By must be the name in that
// certificate.
func (r *Order) Sign(by *seal.Credential) {
	r.Chain = by.Chain[:1]
	r.Signature = seal.Sign(by.Key, domainOrder, r.message())
}

// Digest returns the SHA-256 of the encoded order. The signature of each Confirmation covers this
// digest.
func (r *Order) Digest() [32]byte { return sha256.Sum256(Encode(r)) }

// IsFor reports whether the order applies to a node. A recall applies to all nodes, including those
// that enrol later.
func (r *Order) IsFor(node string) bool {
	_, named := slices.BinarySearch(r.Nodes, node)
	return named && r.Action != OrderClose || r.Action == OrderRecall
}

// Erases reports whether the order erases a customer or a device.
func (r *Order) Erases() bool { return r.Action == OrderErase || r.Action == OrderEraseDevice }

// Verify checks that the order is well formed and validly signed, and returns the signer's
// identity. The signer's certificate must come from one of the given roots, and must have been
// valid at the time of the order. An officer may sign any order, and an operator may sign only a
// recall. Verify does not check whether the certificate was revoked, because that requires the log.
func (r *Order) Verify(roots seal.Lineage) (seal.Identity, error) {
	if err := r.checkForm(); err != nil {
		return seal.Identity{}, err
	}
	id, err := roots.VerifyChain(r.Chain, time.UnixMilli(r.TimeMS))
	switch {
	case err != nil:
		return id, fmt.Errorf("certificate of %.64q: %w", r.By, err)
	case id.Name != r.By || id.Cluster != r.Cluster:
		return id, fmt.Errorf("the order's signer or federation does not match its certificate, which "+
			"was issued to %s in federation %s",
			id.Name, id.Cluster)
	case id.Role != seal.RoleOfficer && (id.Role != seal.RoleOperator || r.Action != OrderRecall):
		return id, fmt.Errorf("%s %s may not %s: %w", id.Role, id.Name, r.Action, seal.ErrRole)
	case !seal.Verify(id.Key, domainOrder, r.message(), r.Signature):
		return id, seal.ErrSignature
	}
	return id, nil
}

func (r *Order) checkForm() error {
	recalls := r.Model != "" || r.Version > 0 || r.Job != "" || len(r.Blobs) > 0
	erases := len(r.Nodes) > 0 || r.Secret != [32]byte{} || r.Repeats > 0
	onlyNode := !recalls && len(r.Nodes) == 1 && r.Secret == [32]byte{} && r.Repeats == 0
	texts := r.Reason + " " + r.Model
	switch {
	case len(r.Reason) > maxNote || !utf8.ValidString(texts) ||
		strings.ContainsFunc(texts, unicode.IsControl):
		return fmt.Errorf("the reason must be a single line of valid UTF-8, at most %d bytes long",
			maxNote)
	case len(r.Chain) != 1:
		return errors.New("an order must contain exactly one certificate")
	case r.Action == OrderRecall:
		if erases || r.Model == "" || r.Version == 0 || strings.TrimSpace(r.Reason) == "" {
			return errors.New("a recall order must have a model, a version and a reason, and must not " +
				"list nodes")
		}
	case r.Action == OrderErase:
		if recalls || len(r.Nodes) == 0 || r.Secret == [32]byte{} ||
			!ascending(r.Nodes, func(name string) string { return name }) {
			return errors.New("an erasure order must have a secret and a sorted list of distinct nodes, " +
				"and must not name a release")
		}
	case r.Action == OrderEraseDevice:
		if !onlyNode || !device.IsName(r.Nodes[0]) {
			return errors.New("an order to erase a device must name one device and nothing else")
		}
	case r.Action == OrderClose:
		if !onlyNode || strings.TrimSpace(r.Reason) == "" {
			return errors.New("an order to close a node must have one node, a reason and nothing else")
		}
	default:
		return fmt.Errorf("the action is %.32q; expected recall, erase, erase-device or close", r.Action)
	}
	return nil
}

// Members describes the membership of a federation at one position in its log.
type Members struct {
	Root    *x509.Certificate // the current root certificate
	Revoked func(certificate string) bool
	Officer func(key [32]byte) bool  // reports whether the key belongs to a current officer
	NodeKey func(name string) []byte // returns nil if the node never enrolled
}

// Check verifies that a current member of the federation signed the order, and that the order's
// sequence number equals `next`.
func (r *Order) Check(m Members, next uint64) error {
	id, err := r.Verify(seal.LineageFrom(m.Root))
	switch {
	case errors.Is(err, seal.ErrForeign):
		return fmt.Errorf("%w; the order needs a credential from the current root, because nodes may "+
			"not trust earlier roots; create such a credential with choir credential create", err)
	case err != nil:
		return err
	case m.Revoked(seal.Fingerprint(r.Chain[0])),
		id.Role == seal.RoleOfficer && !m.Officer(seal.KeyFingerprint(id.Key)):
		return fmt.Errorf("%s %s: %w", id.Role, id.Name, seal.ErrRevoked)
	case r.Number != next:
		return fmt.Errorf("the order has number %d, but the next number is %d; submit the order again",
			r.Number, next)
	}
	for _, name := range r.Nodes {
		if m.NodeKey(name) == nil && r.Action != OrderClose { // an expired device can be closed
			return fmt.Errorf("node %.64q is not enrolled", name)
		}
	}
	return nil
}

func (h *history) members() Members {
	return Members{Root: h.root,
		Revoked: func(certificate string) bool { return h.revokedCerts[certificate] },
		Officer: func(key [32]byte) bool { return h.officers[key] },
		NodeKey: func(name string) []byte {
			if n := h.nodes[name]; n != nil {
				return n.Key
			}
			return nil
		}}
}

func (h *history) order(r *Order) error {
	err := r.Check(h.members(), h.orders.Next(h.restored))
	if err == nil && r.Action == OrderRecall {
		err = h.recall(r)
	} else if err == nil && r.Action == OrderClose {
		node := r.Nodes[0]
		err = h.moves.CheckClose(h.orders, node, h.nodes[node] != nil && !h.revoked[node])
	} else if err == nil {
		err = h.orders.CheckRepeat(r)
	}
	if err != nil {
		return fmt.Errorf("order %d: %w", r.Number, err)
	}
	h.orders = h.orders.With(r, uint64(len(h.before)), slices.Sorted(maps.Keys(h.nodes)))
	h.moves, h.orders = h.moves.After(r, h.orders)
	return nil
}
