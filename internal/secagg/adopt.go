package secagg

import (
	"errors"
	"slices"
)

// A node's keys and secret shares do not depend on its input. A group can therefore exchange them
// before its members receive their next task (see Config.Ahead). The members then sign their keys
// for an attempt, without knowing the model.
//
// Once the task is known, nodes and coordinators call the Adopt methods with the task's digest
// (Config.Work). This adds the digest to the data that the group agrees on. As a result, all masks
// and confirmations are valid only for that task.

// ErrChanged is returned by [Node.Adopt] if the node's configuration no longer matches what the
// node announced when it exchanged its keys.
var ErrChanged = errors.New("the node's weight, validation rows or policy changed after it " +
	"announced them")

// Adopt assigns a task to a Node that exchanged its keys and shares before the task was known (see
// Config.Ahead). Call it once, after [Node.Open] and before [Node.Mask], with the node's
// configuration for the task.
//
// The configuration fields `Weight`, `Evaluated`, `Job` and `Owner` must be the same as during the
// key exchange. Otherwise Adopt erases the node's secrets and returns [ErrChanged].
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

// Adopt returns a copy of the roster whose groups are bound to the task with the given digest
// (Config.Work). Coordinators call it if the groups exchanged their keys before the task was known.
// Nodes call [Node.Adopt] instead.
func (r *Roster) Adopt(work [32]byte) *Roster {
	adopted := *r
	adopted.Groups = make([]*Group, len(r.Groups))
	for i, g := range r.Groups {
		adopted.Groups[i] = g.withWork(work)
	}
	return &adopted
}

// withWork returns a copy of the group whose masks and confirmations are valid only for the task
// with the given digest.
func (g *Group) withWork(work [32]byte) *Group {
	other := *g
	other.work = work
	return &other
}
