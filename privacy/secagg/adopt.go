package secagg

import (
	"errors"
	"slices"
)

// Keys and shares say nothing about an input, so a group can exchange them before its members know
// their work. They are then signed for a setup that names no model (Config.Ahead). The work enters
// the view, and with it all masks and confirmations, when both sides adopt the setup.

// ErrChanged means that what a node announced ahead no longer holds.
var ErrChanged = errors.New("its weight, validation rows or demand are not as it announced them")

// Adopt binds a node that was made with Config.Ahead to its work, once, between Open and Mask. now
// is the node's configuration as it would be without preparing. If the node would now announce
// something else, it is erased and the error is ErrChanged.
func (n *Node) Adopt(now Config) error {
	was := &n.config
	if n.step != opened || !was.Ahead {
		return errStep
	}
	if now.Weight != was.Weight || now.Evaluated != was.Evaluated || now.Job != was.Job ||
		!now.Owner.equal(was.Owner) {
		n.Erase()
		return ErrChanged
	}
	was.Ahead, n.group = false, n.group.withWork(now.Work)
	return nil
}

func (d Demand) equal(o Demand) bool {
	return d.Terms == o.Terms && (d.Peers == nil) == (o.Peers == nil) &&
		slices.Equal(d.Peers, o.Peers)
}

// SignedFor reports whether the members signed their keys for this Config.Work.
func (r *Roster) SignedFor(work [32]byte) bool { return r.work == work }

// Adopt returns the roster of nodes that have adopted their setup for some work.
func (r *Roster) Adopt(work [32]byte) *Roster {
	adopted := *r
	adopted.Groups = make([]*Group, len(r.Groups))
	for i, g := range r.Groups {
		adopted.Groups[i] = g.withWork(work)
	}
	return &adopted
}

// withWork returns the same setup for other work.
func (g *Group) withWork(work [32]byte) *Group {
	other := *g
	other.work = work
	return &other
}
