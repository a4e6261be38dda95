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
	"choir.example/privacy/seal"
)

// Actions of an Order.
const (
	OrderRecall = "recall" // all nodes stop serving a release and destroy it
	OrderErase  = "erase"  // the named nodes erase the owner of rows that the secret names
)

const domainOrder = "choir/order/v1"

// Order is what a person tells nodes to do. It carries that person's certificate, so a node can
// check it against the root and need not believe a coordinator.
type Order struct {
	Cluster string
	Number  uint64 // see Orders.Next
	Action  string
	Reason  string

	// recall: the release, its job and the blob of each variant; without the last two if a restore has
	// lost the release
	Model   string
	Version uint64
	Job     string
	Blobs   [][32]byte

	Nodes  []string // erase: sorted
	Secret [32]byte // erase: blob id of the part that travels beside the log
	// erase: the number of the first order for the same customer, or 0. Only the signer knows that
	// both name one customer.
	Repeats uint64

	By        string   // name in the certificate
	TimeMS    int64    // by that person's clock
	Chain     [][]byte // that person's certificate
	Signature []byte
}

// Kind returns KindOrder.
func (*Order) Kind() Kind { return KindOrder }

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

// Sign adds a person's certificate and signature. By must be the certificate's name.
func (r *Order) Sign(by *seal.Credential) {
	r.Chain = by.Chain[:1]
	r.Signature = seal.Sign(by.Key, domainOrder, r.message())
}

// Digest is the SHA-256 of the record. Confirmations sign it.
func (r *Order) Digest() [32]byte { return sha256.Sum256(Encode(r)) }

// IsFor reports whether a node is to obey the order. A recall is for all nodes, later ones too.
func (r *Order) IsFor(node string) bool {
	_, named := slices.BinarySearch(r.Nodes, node)
	return named || r.Action == OrderRecall
}

// Verify checks the order's form and signature, and that one of the roots had certified its signer,
// at the order's time, in a role that may give it. It returns the signer. Only the log can tell
// whether the signer was revoked.
func (r *Order) Verify(roots seal.Lineage) (seal.Identity, error) {
	if err := r.checkForm(); err != nil {
		return seal.Identity{}, err
	}
	id, err := roots.VerifyChain(r.Chain, time.UnixMilli(r.TimeMS))
	switch {
	case err != nil:
		return id, fmt.Errorf("certificate of %.64q: %w", r.By, err)
	case id.Name != r.By || id.Cluster != r.Cluster:
		return id, fmt.Errorf("its certificate is of %s in federation %s", id.Name, id.Cluster)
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
	texts := r.Reason + " " + r.Model
	switch {
	case len(r.Reason) > maxNote || !utf8.ValidString(texts) ||
		strings.ContainsFunc(texts, unicode.IsControl):
		return fmt.Errorf("want a reason of at most %d bytes, as one line of UTF-8", maxNote)
	case len(r.Chain) != 1:
		return errors.New("want one certificate")
	case r.Action == OrderRecall:
		if erases || r.Model == "" || r.Version == 0 || strings.TrimSpace(r.Reason) == "" {
			return errors.New("a recall has a model, a version and a reason, and names no nodes")
		}
	case r.Action == OrderErase:
		if recalls || len(r.Nodes) == 0 || r.Secret == [32]byte{} ||
			!ascending(r.Nodes, func(name string) string { return name }) {
			return errors.New("an erasure has a secret and a sorted set of nodes, and names no release")
		}
	default:
		return fmt.Errorf("action %.32q, want recall or erase", r.Action)
	}
	return nil
}

// Members says who belongs to a federation at one place in its log.
type Members struct {
	Root    *x509.Certificate // the present one
	Revoked func(certificate string) bool
	Officer func(key [32]byte) bool  // whether a key counts
	NodeKey func(name string) []byte // nil if the node never enrolled
}

// Check checks that this is the next order, and that a present member signed it.
func (r *Order) Check(m Members, next uint64) error {
	id, err := r.Verify(seal.LineageFrom(m.Root))
	switch {
	case errors.Is(err, seal.ErrForeign):
		return fmt.Errorf("%w; nodes may know only the present root, so get a credential by it: "+
			"choir credential create", err)
	case err != nil:
		return err
	case m.Revoked(seal.Fingerprint(r.Chain[0])),
		id.Role == seal.RoleOfficer && !m.Officer(seal.KeyFingerprint(id.Key)):
		return fmt.Errorf("%s %s: %w", id.Role, id.Name, seal.ErrRevoked)
	case r.Number != next:
		return fmt.Errorf("it is order %d, and the next is %d; give it again", r.Number, next)
	}
	for _, name := range r.Nodes {
		if m.NodeKey(name) == nil {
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
	} else if err == nil {
		err = h.orders.CheckRepeat(r)
	}
	if err != nil {
		return fmt.Errorf("order %d: %w", r.Number, err)
	}
	h.orders = h.orders.With(r, uint64(len(h.before)), slices.Sorted(maps.Keys(h.nodes)))
	return nil
}
