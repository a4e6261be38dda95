package consolepages

import (
	"context"
	"net/http"
	"slices"
	"strings"
	"unicode/utf8"

	"choir.example/internal/present/names"
	"choir.example/internal/present/rollout"
	"choir.example/internal/present/theme"
	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"
)

// nodesBody is the data for the list of nodes, which is sorted by name.
type nodesBody struct {
	Facts  []theme.Fact
	Filter filterForm
	Note   string
	Pager  pager
	Nodes  []*choirv1.NodeStatus

	Successors map[string]string
	HasLabels  bool // whether a node on this page has labels
}

// nodeRows is the number of nodes on a page. Their names are never cut, so a row may be tall.
const nodeRows = 15

// behind selects the nodes that lack their expected release or cannot install releases.
const behind = "behind"

func (c *console) nodes(r *http.Request, s *state.State) (view, error) {
	b := nodesBody{Successors: successors(s)}
	states := []string{"present", "resting", "away", "revoked", behind}
	if len(b.Successors) > 0 {
		states = slices.Insert(states, len(states)-1, "moved")
	}
	text, wanted := b.Filter.add(r, "q", "Name or label"), b.Filter.add(r, "state", "State", states...)
	all, counts := c.statuses(r.Context(), s), map[string]int{}
	for _, n := range all {
		in := []string{presence(n, b.Successors[n.Name])}
		if len(rollout.Problems(n)) > 0 {
			in = append(in, behind)
		}
		for _, one := range in {
			counts[one]++
		}
		if (wanted == "" || slices.Contains(in, wanted)) && matchesNode(n, text) {
			b.Nodes = append(b.Nodes, n)
		}
	}
	b.Facts = []theme.Fact{{Name: "Enrolled", Value: formatNumber(len(all)), Link: "/nodes"}}
	for _, one := range states {
		b.Facts = append(b.Facts, theme.Fact{Name: capitalize(one), Value: formatNumber(counts[one]),
			Link: "/nodes?state=" + one})
	}
	b.Facts[len(states)].Name = "Behind on releases"
	if n := s.DeviceCount(); n > 0 {
		b.Facts = append(b.Facts, theme.Fact{Name: "Devices", Value: formatNumber(n), Note: "not listed"})
	}
	b.Pager = pageBy(r, "from", nodeRows, len(b.Nodes))
	b.Nodes = pageSlice(b.Pager, b.Nodes)
	b.HasLabels = slices.ContainsFunc(b.Nodes,
		func(n *choirv1.NodeStatus) bool { return len(n.Labels) > 0 })
	b.Note = verifiedNote(b.Nodes)
	return view{"nodes", "nodes", "Nodes", b}, nil
}

// successors maps each node that has moved to the node that has taken its place.
func successors(s *state.State) map[string]string {
	all := map[string]string{}
	for _, r := range s.Replacements {
		all[r.From] = r.Node
	}
	return all
}

// presence returns a node's state in one word.
func presence(n *choirv1.NodeStatus, successor string) string {
	switch {
	case successor != "":
		return "moved"
	case n.Revoked:
		return "revoked"
	case n.Present:
		return "present"
	case n.Resting:
		return "resting"
	}
	return "away"
}

// maxReleasesText is the number of characters that a row of the list has for a node's releases.
const maxReleasesText = 44

// summarizeReleases lists a node's releases. If they do not fit into a row, it counts them, because
// a shortened list would hide the versions.
func summarizeReleases(n *choirv1.NodeStatus) string {
	text := strings.Join(rollout.ServedReleases(n), ", ")
	if utf8.RuneCountInString(names.Show(text)) <= maxReleasesText {
		return text
	}
	served := 0
	for _, u := range n.Uptake {
		if u.State != rollout.Unused && u.Version > 0 {
			served++
		}
	}
	text = plural(served, "model", "models")
	if len(n.Uptake) == 1 {
		text = "release " + rollout.Release(n.Uptake[0])
	}
	if rollout.IsAway(n) {
		text += " " + rollout.WhenLastSeen
	}
	return text
}

// firstRemark returns the first remark on a node's releases, or "". It omits a model's name that
// would leave no space for the remark.
func firstRemark(n *choirv1.NodeStatus) string {
	all := rollout.Remarks(n)
	if len(all) == 0 {
		return ""
	}
	for _, u := range n.Uptake {
		rest, found := strings.CutPrefix(all[0], u.Model+": ")
		if found && utf8.RuneCountInString(names.Show(all[0])) > maxReleasesText {
			return rest
		}
	}
	return all[0]
}

// matchesNode reports whether text is part of a node's name or of a label, in either case. A text
// such as region=1 must match a whole label.
func matchesNode(n *choirv1.NodeStatus, text string) bool {
	if text == "" || n.Name == names.Resolve(text) {
		return true
	}
	fields := append(formatLabels(n.Labels), n.Name, names.Display(n.Name))
	return slices.ContainsFunc(fields, func(field string) bool {
		if strings.Contains(text, "=") {
			return strings.EqualFold(field, text)
		}
		return strings.Contains(strings.ToLower(field), strings.ToLower(text))
	})
}

// statuses returns the status of all nodes. The statuses are more detailed if the console's data
// source implements fleetSource.
func (c *console) statuses(ctx context.Context, s *state.State) (all []*choirv1.NodeStatus) {
	if source, ok := c.source.(fleetSource); ok {
		return source.Nodes(ctx, s)
	}
	present := c.source.Present(ctx)
	for _, name := range s.NodeNames() {
		n := s.Nodes[name]
		all = append(all, &choirv1.NodeStatus{Name: name, Labels: n.Labels, Present: present[name],
			Revoked: n.Revoked, Spent: n.Spent})
	}
	return all
}

// verifiedNote returns the footnote that explains the "(verified)" label on the page, or "" if no
// node has that label. The label marks a node that reports which release it has verified, but does
// not reveal which release it serves.
func verifiedNote(nodes []*choirv1.NodeStatus) string {
	for _, n := range nodes {
		if slices.ContainsFunc(n.Uptake, (*choirv1.Uptake).GetVerifiedOnly) {
			return rollout.VerifiedNote
		}
	}
	return ""
}
