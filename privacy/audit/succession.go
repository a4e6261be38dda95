package audit

import (
	"crypto/ed25519"
	"errors"
	"fmt"
	"maps"
	"slices"

	"choir.example/internal/encoding/canon"
	"choir.example/internal/protocol/device"
	"choir.example/privacy/dp"
	"choir.example/privacy/seal"
)

// Succeeded records that a node has restored another node's rows from a backup. The new node,
// called the successor, inherits the privacy budget that the old node has spent on those rows.
type Succeeded struct {
	Succession
	// The following fields are set only if the old node retired and signed its final privacy ledger
	// (BasisFinal). They hold the time at which it retired, the SHA-256 of that ledger, and its
	// signature.
	TimeMS    int64
	Ledger    [32]byte
	Signature []byte
}

// Succession records that a node (Node) has restored the rows of another node (From). Basis states
// how the old node's spent privacy budget is known. It is one of the Basis constants.
type Succession struct{ Node, From, Basis string }

// Values of Succession.Basis. When a node restores another node's rows, it must inherit all the
// privacy budget that the old node has spent. Each value is a way to establish that amount.
const (
	// BasisFinal means that the old node retired and signed its final privacy ledger. The Succeeded
	// record also revokes the old node.
	BasisFinal = "final"
	// BasisLog means that the old node was revoked, and that the node owner trusts the spending
	// shown in the audit log.
	BasisLog = "log"
	// BasisUnspent means that the old node has spent no privacy budget, so there is nothing to
	// inherit. The old node remains a member of the federation.
	BasisUnspent = "unspent"
)

const domainFinal = "choir/final-ledger/v1"

// kindSucceeded is the record kind of the type [Succeeded].
const kindSucceeded Kind = 56

// Kind returns kindSucceeded.
func (*Succeeded) Kind() Kind { return kindSucceeded }

func (r *Succeeded) visit(v visitor) {
	v.str(&r.Node)
	v.str(&r.From)
	v.str(&r.Basis)
	v.int(&r.TimeMS)
	v.digest(&r.Ledger)
	v.bytes(&r.Signature)
}

// String returns a human-readable description of the succession.
func (s Succession) String() string {
	switch s.Basis {
	case BasisFinal:
		return fmt.Sprintf("node %s took over from %s using that node's signed final ledger, and "+
			"inherited its spent privacy budget; %[2]s is retired", s.Node, s.From)
	case BasisLog:
		return fmt.Sprintf("node %s took over from %s without a final ledger, and inherited the spent "+
			"privacy budget that this log shows", s.Node, s.From)
	}
	return fmt.Sprintf("node %s restored the rows of %s, which had spent no privacy budget",
		s.Node, s.From)
}

func (r *Succeeded) message(cluster string) []byte {
	var w canon.Writer
	w.String(cluster)
	w.String(r.From)
	w.String(r.Node)
	w.Int(r.TimeMS)
	w.Fixed(r.Ledger[:])
	return w.Buf
}

// Sign signs the digest of the old node's final privacy ledger with that node's key. The signature
// also covers the name of the successor, the node that takes over the rows. No other machine can
// enrol under that name, so only the successor can use the signature.
func (r *Succeeded) Sign(cluster string, key ed25519.PrivateKey) {
	r.Signature = seal.Sign(key, domainFinal, r.message(cluster))
}

// SignedBy reports whether the record has a valid signature from Sign, made with the given key for
// the named federation.
func (r *Succeeded) SignedBy(cluster string, key []byte) bool {
	return seal.Verify(key, domainFinal, r.message(cluster), r.Signature)
}

// Check validates the record that a node has taken over another node's rows. If privacy budget was
// spent on the rows, all other nodes that hold them must be revoked. This ensures that only the new
// node can spend more budget on them. Both the coordinators and the audit log verifier call Check.
//
// The `member` callback returns a node's key and whether the node is revoked. The key is nil if the
// node never enrolled.
func (r *Succeeded) Check(
	cluster string, l Ledger, member func(node string) (key []byte, revoked bool),
) error {
	key, _ := member(r.From)
	successor, gone := member(r.Node)
	switch {
	case device.IsName(r.From) || device.IsName(r.Node):
		return errors.New("rows cannot move to or from a device")
	case key == nil || successor == nil || gone || r.Node == r.From:
		return errors.New("the old node and the successor must be two different nodes of this " +
			"federation, and the successor must not be revoked")
	case r.Basis == BasisFinal && !r.SignedBy(cluster, key):
		return fmt.Errorf("the final ledger was not signed by %s for the successor %s", r.From, r.Node)
	case r.Basis != BasisFinal && (r.Basis != BasisLog && r.Basis != BasisUnspent ||
		r.TimeMS != 0 || r.Ledger != [32]byte{} || len(r.Signature) > 0):
		return errors.New("invalid succession record: either its Basis field is unknown, or it " +
			"includes a final ledger although Basis is not \"final\"")
	}
	for _, node := range l.Holders(r.Succession) {
		_, revoked := member(node)
		switch {
		case r.Basis == BasisUnspent && l.HasPaid(node):
			return fmt.Errorf("the succession claims that no budget was spent, but the log shows that "+
				"node %s has spent privacy budget", node)
		case r.Basis != BasisUnspent && !revoked && (r.Basis == BasisLog || node != r.From):
			return fmt.Errorf("node %s also holds these rows and can still spend privacy budget; ask an "+
				"operator to run choir cluster revoke %[1]s", node)
		}
	}
	return nil
}

func (h *history) keyOf(node string) (key []byte, revoked bool) {
	if h.nodes[node] == nil {
		return nil, false
	}
	return h.nodes[node].Key, h.revoked[node]
}

func (h *history) succeed(r *Succeeded) error {
	err := r.Check(h.genesis.Cluster, h.ledger, h.keyOf)
	if err == nil && slices.Contains(h.ledger.Successions, r.Succession) {
		err = errors.New("this succession is already recorded")
	}
	if err != nil {
		return fmt.Errorf("succession of node %s from %s: %w", r.Node, r.From, err)
	}
	h.moves, h.orders = h.moves.After(r, h.ledger.InheritOrders(h.orders, r.Succession))
	if r.Basis == BasisFinal {
		h.markRevoked(r.From)
	}
	return nil
}

// HasPaid reports whether a node has spent privacy budget in any job. This includes spending that
// it inherited by restoring another node's rows.
func (l Ledger) HasPaid(node string) bool { return l.total(node).jobs > 0 }

// Holders returns the other nodes that have held the rows that a node (of.Node) is restoring. The
// search starts at the old node (of.From). It follows each earlier restore both from its old node
// to its new node and back.
//
// An earlier restore with BasisUnspent is followed only from its old node to its new node. If the
// current restore has BasisFinal, such an earlier restore is ignored entirely.
func (l Ledger) Holders(of Succession) []string {
	nodes := []string{of.From}
	add := func(node string) {
		if !slices.Contains(nodes, node) {
			nodes = append(nodes, node)
		}
	}
	for i := 0; i < len(nodes); i++ {
		for _, s := range l.Successions {
			if s.From == nodes[i] && (s.Basis != BasisUnspent || of.Basis != BasisFinal) {
				add(s.Node)
			} else if s.Node == nodes[i] && s.Basis != BasisUnspent {
				add(s.From)
			}
		}
	}
	return slices.DeleteFunc(nodes, func(node string) bool { return node == of.Node })
}

// inherit updates the ledger after a node has restored another node's rows. For each job and day,
// the new node inherits the highest privacy spending of any node that has held these rows. Copies
// of the ledger are not affected.
func (l *Ledger) inherit(s Succession) {
	holders := l.Holders(s)
	l.Successions = append(slices.Clip(l.Successions), s)
	if s.Basis == BasisUnspent {
		return
	}
	l.Accounts, l.First, l.totals = maps.Clone(l.Accounts), maps.Clone(l.First), maps.Clone(l.totals)
	for _, from := range holders {
		if job := l.First[from]; job != "" && l.First[s.Node] == "" {
			l.First[s.Node] = job
		}
		for job, a := range l.Accounts {
			if _, paid := a.Paid[from]; paid {
				l.Accounts[job] = a.inherited(s.Node, from)
			}
		}
	}
	if t := l.sumOf(s.Node); l.totals != nil && t.jobs > 0 {
		l.totals[s.Node] = t
	}
}

// inherited returns a copy of the account in which the successor's privacy spending is raised to at
// least that of the old node (`from`).
//
// The successor does not inherit Paid.Last, the last round on which the old node spent budget. If
// that round is retried, the successor cannot resend the old node's update. It computes a new one,
// and must spend budget on it.
func (a Account) inherited(successor, from string) *Account {
	a.Paid, a.Days = maps.Clone(a.Paid), maps.Clone(a.Days)
	paid := a.Paid[successor]
	paid.Rounds = max(paid.Rounds, a.Paid[from].Rounds)
	a.Paid[successor] = paid
	if a.Window > 0 {
		var days Days
		if own := a.Days[successor]; own != nil {
			days = *own
		}
		days.Entry, days.Rounds = days.Entry.Max(a.Days[from].Entry), days.Rounds.Max(a.Days[from].Rounds)
		a.Days[successor] = &days
	}
	return &a
}

// MostOf returns the highest privacy spending among the given nodes. The maximum is taken
// separately for each day's rows. MostOf also returns a sorted list of the jobs in which these
// nodes have spent budget. The list omits jobs that read only a window of recent days.
func (l Ledger) MostOf(nodes []string) (highest dp.Account, entered []string) {
	for _, node := range nodes {
		highest = highest.Max(l.Of(node))
		for job, a := range l.Accounts {
			if _, paid := a.Paid[node]; paid && a.Window == 0 {
				entered = append(entered, job)
			}
		}
	}
	slices.Sort(entered)
	return highest, slices.Compact(entered)
}
