// Package rollout names how far nodes have followed the releases of a model, and counts the nodes
// that are equally far. Commands, console and metrics share it, so that they use the same words.
// The coordinator decides a node's state.
package rollout

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"choir.example/internal/reasons/reasonpb"
	choirv1 "choir.example/proto/choir/v1"
)

// The states of a node with one model.
const (
	Current   = "current"   // it has the release that is meant for it
	Behind    = "behind"    // it has not fetched that release yet
	Blocked   = "blocked"   // it cannot take that release, or refuses it
	Withdrawn = "withdrawn" // it has a newer one, which was deleted or lost in a restore
	Unused    = "unused"    // it has no prediction server, or its owner wants other models
	Unknown   = "unknown"   // there is no report
)

const (
	maxNames   = 5  // in a group
	maxReasons = 20 // further reasons count as one, because nodes word them freely
)

// Release says which release a node has.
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

// VerifiedNote explains the mark that Release gives to some versions.
const VerifiedNote = "(verified): the node protects its rows, or an officer's policy does. It " +
	"tells only which release it verified, and may serve an older one"

// ExplainState explains a state. It is empty for a node that is current, unless that serves a
// smaller variant than it wants.
func ExplainState(u *choirv1.Uptake) string {
	switch u.State {
	case Current:
		return u.Reason
	case Behind:
		return fmt.Sprintf("has not fetched release %d yet", u.Due)
	case Blocked:
		return fmt.Sprintf("does not take release %d: %s", u.Due, u.Reason)
	case Withdrawn:
		return "has a release that was deleted or lost; only a newer release or a rollback replaces it"
	case Unused:
		return cmp.Or(u.Reason, "has no prediction server")
	case Unknown:
		return "no report: not heard yet, or node or coordinator is older than protocol 3"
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
	return out
}

// Problems says why a node does not have the releases that are meant for it.
func Problems(n *choirv1.NodeStatus) (out []string) {
	if trouble := reasonpb.Trouble(n.Report).String(); trouble != "" && !n.Revoked {
		return []string{"cannot take releases: " + trouble}
	}
	for _, u := range n.Uptake {
		if u.State == Behind || u.State == Blocked || u.State == Withdrawn {
			out = append(out, u.Model+": "+ExplainState(u))
		}
	}
	return out
}

// Remarks lists a node's problems, and the smaller variants that it serves for lack of memory.
func Remarks(n *choirv1.NodeStatus) []string {
	out := Problems(n)
	for _, u := range n.Uptake {
		if u.State == Current && u.Reason != "" {
			out = append(out, u.Model+": "+u.Reason)
		}
	}
	return out
}

// Damage says what a node reports about damaged files, and is empty if it reports nothing.
func Damage(n *choirv1.NodeStatus) string {
	switch {
	case n.Revoked:
		return ""
	case n.Report.GetDamage() != "":
		return n.Report.Damage + "; choir node status on its machine names the cure"
	case n.Report.GetMended():
		return "it has mended damaged files in the last 30 days; its disk may be failing"
	}
	return ""
}

// Groups counts the nodes that are equally far with a model, newest release first.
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
	state, reason        string
}

type tally struct {
	all     []*choirv1.UptakeGroup
	groups  map[groupKey]*choirv1.UptakeGroup
	reasons map[string]bool
}

func (t *tally) add(n *choirv1.NodeStatus, u *choirv1.Uptake) {
	k := groupKey{u.Version, u.Due, u.VerifiedOnly, u.Unreported, u.State, u.Reason}
	if !t.reasons[k.reason] && len(t.reasons) > maxReasons {
		k.reason = "other reasons, which choir cluster nodes lists"
	}
	t.reasons[k.reason] = true
	if k.state == Unknown || k.state == Unused {
		k.due = 0 // a canary does not split these
	}
	g := t.groups[k]
	if g == nil {
		g = &choirv1.UptakeGroup{Uptake: &choirv1.Uptake{Model: u.Model, Version: k.version, Due: k.due,
			VerifiedOnly: k.verified, Unreported: k.unreported, State: k.state, Reason: k.reason}}
		t.groups[k], t.all = g, append(t.all, g)
	}
	g.Nodes++
	if !n.Present && !n.Resting {
		g.Away++
	}
	if len(g.Names) < maxNames {
		g.Names = append(g.Names, n.Name)
	}
}

// Names lists the first nodes of a group.
func Names(g *choirv1.UptakeGroup) string {
	names := strings.Join(g.Names, ", ")
	if more := int(g.Nodes) - len(g.Names); more > 0 {
		return fmt.Sprintf("%s and %d more", names, more)
	}
	return names
}
