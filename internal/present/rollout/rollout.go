// Package rollout describes which release of a model each node has, and groups the nodes that are
// in the same state ([Groups]). Commands, the console and the Prometheus metrics share it so that
// they use the same wording. The coordinator determines each node's state.
package rollout

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"choir.example/internal/present/advice"
	"choir.example/internal/reasons/reasonpb"
	choirv1 "choir.example/proto/choir/v1"
)

// The rollout states of a node for one model.
const (
	Current   = "current"   // the node has the release that is assigned to it
	Behind    = "behind"    // the node has not downloaded its assigned release yet
	Blocked   = "blocked"   // the node cannot install its assigned release, or rejects it
	Withdrawn = "withdrawn" // the node's release has been deleted, or was lost in a restore
	Unused    = "unused"    // the node has no prediction server, or is limited to other models
	Unknown   = "unknown"   // the node has not reported its state
)

const (
	maxNames = 5 // maximum number of node names listed for a group of nodes
	// Nodes are grouped by the reason for their rollout state. maxReasons limits the number of
	// distinct reasons; any further reasons are combined as "other reasons".
	maxReasons = 20
)

// IsAway reports whether a node is offline. What it serves is then unknown.
func IsAway(n *choirv1.NodeStatus) bool { return !n.Present && !n.Resting }

// WhenLastSeen follows the releases that an offline node has last reported.
const WhenLastSeen = "when last seen"

// GroupRelease is [Release] for a group, whose nodes may be offline.
func GroupRelease(g *choirv1.UptakeGroup) string {
	if g.Away == g.Nodes && !g.Uptake.Unreported {
		return Release(g.Uptake) + " " + WhenLastSeen
	}
	return Release(g.Uptake)
}

// Release formats the version of the release that a node has, or returns "none" or "unknown".
func Release(u *choirv1.Uptake) string {
	switch {
	case u.Unreported:
		return "unknown"
	case u.Version == 0:
		return "none"
	case u.VerifiedOnly:
		return fmt.Sprintf("%d (verified)", u.Version)
	}
	return fmt.Sprint(u.Version)
}

// VerifiedNote explains the "(verified)" suffix that [Release] adds to some versions.
const VerifiedNote = "(verified): the node reports only the release that it has verified, and " +
	"may be serving an older one. This is because its rows are protected by its own policy, " +
	"by an officer's policy, or by their use in a masked or private job"

// ExplainState describes a node's rollout state. It returns "" for a node that is up to date,
// unless the node serves a smaller variant than it is configured to.
func ExplainState(u *choirv1.Uptake) string {
	switch u.State {
	case Current:
		return u.Reason
	case Behind:
		return fmt.Sprintf("has not downloaded release %d yet", u.Due)
	case Blocked:
		return fmt.Sprintf("does not install release %d: %s", u.Due, u.Reason)
	case Withdrawn:
		return "has a release that was deleted or lost; to replace it, publish a newer release or " +
			"roll back"
	case Unused:
		return cmp.Or(u.Reason, "has no prediction server")
	case Unknown:
		return "no report: the node has not connected yet"
	}
	return ""
}

// ServedReleases lists a node's releases, such as "purchase 3".
func ServedReleases(n *choirv1.NodeStatus) (out []string) {
	if n.Report == nil && !n.Revoked {
		return []string{"no report"}
	}
	for _, u := range n.Uptake {
		if u.State != Unused {
			out = append(out, u.Model+" "+Release(u))
		} else if u.Reason == "" {
			return []string{"no prediction server"}
		}
	}
	if len(out) > 0 && IsAway(n) {
		out[len(out)-1] += " " + WhenLastSeen
	}
	return out
}

// Problems returns the reasons why a node does not have the releases that are assigned to it.
func Problems(n *choirv1.NodeStatus) (out []string) {
	if trouble := reasonpb.Trouble(n.Report).String(); trouble != "" && !n.Revoked {
		return []string{"cannot install releases: " + trouble}
	}
	for _, u := range n.Uptake {
		if u.State == Behind || u.State == Blocked || u.State == Withdrawn {
			out = append(out, u.Model+": "+ExplainState(u))
		}
	}
	return out
}

// Remarks returns a node's [Problems]. It adds a note for each model whose smaller variant the node
// serves because it lacks memory.
func Remarks(n *choirv1.NodeStatus) []string {
	out := Problems(n)
	for _, u := range n.Uptake {
		if u.State == Current && u.Reason != "" {
			out = append(out, u.Model+": "+u.Reason)
		}
	}
	return out
}

// Damage describes the damaged files that a node has reported. It returns nil if there are none.
func Damage(n *choirv1.NodeStatus) advice.Text {
	switch {
	case n.Revoked:
		return nil
	case n.Report.GetDamage() != "":
		return advice.New(n.Report.Damage, "; run ", advice.Choir("node status"),
			" on that node to see how to fix it")
	case n.Report.GetMended():
		return advice.New("the node has repaired damaged files in the last 30 days; its disk may be ",
			"failing")
	}
	return nil
}

// Groups groups the nodes that have the same release of a model and the same rollout state.
// Offline nodes form groups of their own. The newest release comes first.
func Groups(nodes []*choirv1.NodeStatus, model string) []*choirv1.UptakeGroup {
	t := tally{groups: map[groupKey]*choirv1.UptakeGroup{}, reasons: map[string]bool{"": true}}
	for _, n := range nodes {
		for _, u := range n.Uptake {
			if u.Model == model {
				t.add(n, u)
			}
		}
	}
	slices.SortStableFunc(t.all, func(a, b *choirv1.UptakeGroup) int {
		return cmp.Or(cmp.Compare(b.Uptake.Version, a.Uptake.Version), cmp.Compare(b.Nodes, a.Nodes),
			cmp.Compare(a.Names[0], b.Names[0]))
	})
	return t.all
}

type groupKey struct {
	version, due         uint64
	verified, unreported bool
	away                 bool
	state, reason        string
}

type tally struct {
	all     []*choirv1.UptakeGroup
	groups  map[groupKey]*choirv1.UptakeGroup
	reasons map[string]bool
}

func (t *tally) add(n *choirv1.NodeStatus, u *choirv1.Uptake) {
	k := groupKey{u.Version, u.Due, u.VerifiedOnly, u.Unreported, IsAway(n), u.State, u.Reason}
	if !t.reasons[k.reason] && len(t.reasons) > maxReasons {
		k.reason = "other reasons; see the list of nodes"
	}
	t.reasons[k.reason] = true
	if k.state == Unknown || k.state == Unused {
		// The node has not reported its state, or does not serve the model. Ignore its assigned
		// release. Otherwise a canary, which only some nodes receive, would split such nodes into
		// separate groups.
		k.due = 0
	}
	g := t.groups[k]
	if g == nil {
		g = &choirv1.UptakeGroup{Uptake: &choirv1.Uptake{Model: u.Model, Version: k.version, Due: k.due,
			VerifiedOnly: k.verified, Unreported: k.unreported, State: k.state, Reason: k.reason}}
		t.groups[k], t.all = g, append(t.all, g)
	}
	g.Nodes++
	if k.away {
		g.Away++
	}
	if len(g.Names) < maxNames {
		g.Names = append(g.Names, n.Name)
	}
}

// Names formats the names of a group's nodes, as in "north, south and 3 more".
func Names(g *choirv1.UptakeGroup) string {
	names := strings.Join(g.Names, ", ")
	if more := int(g.Nodes) - len(g.Names); more > 0 {
		return fmt.Sprintf("%s and %d more", names, more)
	}
	return names
}
