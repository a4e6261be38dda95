package audit

import (
	"crypto/ed25519"
	"errors"
	"fmt"
	"maps"
	"slices"

	"choir.example/internal/encoding/canon"
	"choir.example/privacy/dp"
	"choir.example/privacy/seal"
)

// Succeeded says that a node has restored the rows of another, and so takes over its account.
type Succeeded struct {
	Succession
	// With BasisFinal: when From retired, the SHA-256 of its final ledger, and its signature.
	TimeMS    int64
	Ledger    [32]byte
	Signature []byte
}

// A Succession leads from the node that had some rows to the one that has restored them.
type Succession struct{ Node, From, Basis string }

// Bases of a succession: why the old node spends no more.
const (
	BasisFinal   = "final"   // it has signed its final ledger; the record revokes it
	BasisLog     = "log"     // it was revoked, and the owner trusts the log
	BasisUnspent = "unspent" // it has paid nothing; it stays a member, and nothing is inherited
)

const domainFinal = "choir/final-ledger/v1"

// KindSucceeded is the kind of Succeeded.
const KindSucceeded Kind = 56

// Kind returns the kind of the record.
func (*Succeeded) Kind() Kind { return KindSucceeded }

func (r *Succeeded) visit(v visitor) {
	v.str(&r.Node)
	v.str(&r.From)
	v.str(&r.Basis)
	v.int(&r.TimeMS)
	v.digest(&r.Ledger)
	v.bytes(&r.Signature)
}

// String says what happened, for people.
func (s Succession) String() string {
	switch s.Basis {
	case BasisFinal:
		return fmt.Sprintf("node %s succeeded %s by its signed final ledger, and inherited its "+
			"spending; %[2]s is retired", s.Node, s.From)
	case BasisLog:
		return fmt.Sprintf("node %s succeeded %s without a final ledger, and inherited the spending "+
			"that this log shows", s.Node, s.From)
	}
	return fmt.Sprintf("node %s restored the rows of %s, which had spent nothing", s.Node, s.From)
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

// Sign signs a final ledger with the old node's key. The signature names the successor, and a name
// enrols only one key ever, so no second machine can use it.
func (r *Succeeded) Sign(cluster string, key ed25519.PrivateKey) {
	r.Signature = seal.Sign(key, domainFinal, r.message(cluster))
}

// SignedBy reports whether the key has signed the final ledger in that federation.
func (r *Succeeded) SignedBy(cluster string, key []byte) bool {
	return seal.Verify(key, domainFinal, r.message(cluster), r.Signature)
}

// Check has the rule of coordinators and verifier alike: no other node that had these rows can
// still spend. member returns a node's key, nil if it never enrolled.
func (r *Succeeded) Check(
	cluster string, l Ledger, member func(node string) (key []byte, revoked bool),
) error {
	key, _ := member(r.From)
	successor, gone := member(r.Node)
	switch {
	case key == nil || successor == nil || gone || r.Node == r.From:
		return errors.New("they are not two nodes of this federation, or the successor is revoked")
	case r.Basis == BasisFinal && !r.SignedBy(cluster, key):
		return fmt.Errorf("the final ledger is not one that %s signed for %s", r.From, r.Node)
	case r.Basis != BasisFinal && (r.Basis != BasisLog && r.Basis != BasisUnspent ||
		r.TimeMS != 0 || r.Ledger != [32]byte{} || len(r.Signature) > 0):
		return errors.New("its basis is not known, or has a final ledger that it does not need")
	}
	for _, node := range l.Holders(r.Succession) {
		_, revoked := member(node)
		switch {
		case r.Basis == BasisUnspent && l.HasPaid(node):
			return fmt.Errorf("the log shows that node %s has paid for private jobs", node)
		case r.Basis != BasisUnspent && !revoked && (r.Basis == BasisLog || node != r.From):
			return fmt.Errorf("node %s has these rows too and may still spend; an operator retires it "+
				"with choir cluster revoke %[1]s", node)
		}
	}
	return nil
}

func (h *history) succeed(r *Succeeded) error {
	err := r.Check(h.genesis.Cluster, h.ledger, func(node string) ([]byte, bool) {
		if h.nodes[node] == nil {
			return nil, false
		}
		return h.nodes[node].Key, h.revoked[node]
	})
	if err == nil && slices.Contains(h.ledger.Successions, r.Succession) {
		err = errors.New("it has done so before")
	}
	if err != nil {
		return fmt.Errorf("node %s succeeded %s: %w", r.Node, r.From, err)
	}
	h.orders = h.orders.Inherited(r.Succession)
	if r.Basis == BasisFinal {
		h.revoked[r.From] = true
	}
	return nil
}

// HasPaid reports whether a node has paid or inherited anything.
func (l Ledger) HasPaid(node string) bool { return l.total(node).jobs > 0 }

// Holders returns the other nodes that have had the rows of a succession: the old node, and those
// linked to it by earlier successions. A copy of unspent rows links only from the original to the
// copy, and does not hinder a node that retires by its own signature.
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

// inherit gives a successor, in each job and on each day, the most that any holder of its rows has
// paid. It changes nothing that the ledger shares with its copies.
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

// inherited returns the account after a succession. The successor lacks the old node's last update,
// so a further attempt at that round is not free.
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

// MostOf returns, by period, the most that any of some nodes has paid, and the sorted names of the
// jobs without a window that they have entered.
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
