package secagg

import (
	"errors"
	"slices"
)

// Keys and shares do not depend on a node's input, so a group can exchange them before its members
// know their next task (Config.Ahead). They are then signed for a setup that names no model. When
// the task is known, nodes and coordinators adopt the setup for it. The task's digest (Config.Work)
// then becomes part of the data that the group agrees on, so all masks and confirmations are valid
// only for that task.

// ErrChanged is returned by Node.Adopt if the values that the node announced in advance have
// changed.
var ErrChanged = errors.New("the node's weight, validation rows or policy changed after it " +
	"announced them")

// Adopt binds a Node that was prepared in advance (Config.Ahead) to its actual task. Call it once,
// between Open and Mask. The argument is the configuration that the node would use if it had not
// prepared in advance. If the node would now announce different values, Adopt calls Node.Erase and
// returns ErrChanged.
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

// SignedFor reports whether the members signed their keys for the given task digest (Config.Work).
func (r *Roster) SignedFor(work [32]byte) bool { return r.work == work }

// Adopt returns a copy of the roster that is bound to the given task digest. It is the
// coordinator's counterpart of Node.Adopt.
func (r *Roster) Adopt(work [32]byte) *Roster {
	adopted := *r
	adopted.Groups = make([]*Group, len(r.Groups))
	for i, g := range r.Groups {
		adopted.Groups[i] = g.withWork(work)
	}
	return &adopted
}

// withWork returns a copy of the group that is bound to the given task digest.
func (g *Group) withWork(work [32]byte) *Group {
	other := *g
	other.work = work
	return &other
}
