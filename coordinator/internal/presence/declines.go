package presence

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"unicode"

	"choir.example/coordinator/internal/attempt"
	"choir.example/internal/reasons"
	"choir.example/internal/reasons/reasonpb"
	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/protobuf/proto"
)

const (
	maxText  = 200 // maximum length of a text from a node, in bytes
	maxCause = 320 // maximum size of a reason code with its arguments, in bytes
	// MaxDeclines is the maximum number of declined tasks that are reported in one poll from a
	// node, or in one response to another coordinator.
	MaxDeclines = 64
)

// Declines records the tasks that nodes have declined at this coordinator. It keeps the latest
// decline for each node and job. A round does not wait for nodes that declined, and their reasons
// appear in the message if the round is abandoned.
type Declines struct {
	mu      sync.Mutex // guards the fields below
	jobs    map[string]map[string]decline
	changed chan struct{} // closed when a node next declines a task
}

func newDeclines() Declines {
	return Declines{jobs: map[string]map[string]decline{}, changed: make(chan struct{})}
}

type decline struct {
	id     attempt.ID
	reason *reasons.Reason
	// unmasked is true if the node declined because it has already helped to unmask a sum of the
	// same round.
	unmasked bool
	// consecutive is the number of this job's tasks that the node has declined in a row, including
	// this task.
	consecutive int
}

// Note records the tasks that a node has declined. It ignores jobs that have ended.
func (d *Declines) Note(s *state.State, node string, reported []*choirv1.Decline) {
	d.mu.Lock()
	defer d.mu.Unlock()
	maps.DeleteFunc(d.jobs, func(job string, _ map[string]decline) bool {
		return s.Jobs[job] == nil || s.Jobs[job].Ended()
	})
	for _, t := range reported[:min(len(reported), MaxDeclines)] {
		key := attempt.Of(t.Key)
		if j := s.Jobs[key.Job]; j == nil || j.Ended() {
			continue
		}
		if d.jobs[key.Job] == nil {
			d.jobs[key.Job] = map[string]decline{}
		}
		inARow := d.jobs[key.Job][node].countWith(s.Jobs[key.Job], node, key)
		d.jobs[key.Job][node] = decline{key, sanitize(t.Reason, t.Cause), t.Used, inARow}
	}
	close(d.changed)
	d.changed = make(chan struct{})
}

// Changed returns a channel that is closed at the next decline.
func (d *Declines) Changed() <-chan struct{} {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.changed
}

// Nodes lists the nodes that declined an attempt.
func (d *Declines) Nodes(key attempt.ID) (nodes []string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for node, reported := range d.jobs[key.Job] {
		if reported.id == key {
			nodes = append(nodes, node)
		}
	}
	return nodes
}

// unmasked lists the nodes that declined an attempt because they have already helped to unmask the
// same round.
func (d *Declines) unmasked(key attempt.ID) (nodes []string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for node, reported := range d.jobs[key.Job] {
		if reported.id == key && reported.unmasked {
			nodes = append(nodes, node)
		}
	}
	return nodes
}

// reasons lists the nodes that declined an attempt, with their reasons, sorted by node name. It
// returns at most MaxDeclines entries.
func (d *Declines) reasons(key attempt.ID) (out []*choirv1.NodeDecline) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, node := range slices.Sorted(maps.Keys(d.jobs[key.Job])) {
		if reported := d.jobs[key.Job][node]; reported.id == key && len(out) < MaxDeclines {
			out = append(out, NodeDecline(node, reported.reason))
		}
	}
	return out
}

// NodeDecline builds the protobuf message that explains why a node does not participate.
func NodeDecline(node string, why *reasons.Reason) *choirv1.NodeDecline {
	d := &choirv1.NodeDecline{Node: node}
	d.Reason, d.Cause = reasonpb.Encode(why)
	return d
}

// sanitize makes a reason that a node has sent safe to print and store. A reason arrives both as
// text (sentence) and as a code with arguments (cause). The code is ignored if it is too large, is
// not printable, or would offer the operator a command.
func sanitize(sentence string, cause *choirv1.Reason) *reasons.Reason {
	if proto.Size(cause) > maxCause || !isHarmless(cause) {
		cause = nil
	}
	r := reasonpb.Decode(printable(sentence), cause)
	if len(r.String()) > maxText {
		return reasons.Decode(r.Sentence())
	}
	return r
}

func isHarmless(m *choirv1.Reason) bool {
	return printable(m.GetCode()) == m.GetCode() && printable(m.GetText()) == m.GetText() &&
		!reasons.Code(m.GetCode()).Instructs() &&
		!slices.ContainsFunc(m.GetArgs(), func(a *choirv1.Reason) bool { return !isHarmless(a) })
}

// printable makes untrusted text safe to print and store by reducing it to one line of at most
// maxText bytes.
func printable(text string) string {
	text = strings.Map(func(r rune) rune {
		if unicode.IsPrint(r) {
			return r
		}
		return -1
	}, text[:min(len(text), maxText)])
	return strings.ToValidUTF8(text, "")
}

// Declined returns the nodes that declined an attempt at any coordinator, with their reasons. Each
// of the other coordinators sends at most MaxDeclines reasons. If more nodes declined there, the
// additional nodes are included with a nil reason.
func (p *Tracker) Declined(
	ctx context.Context, s *state.State, id attempt.ID,
) map[string]*reasons.Reason {
	declined := map[string]*reasons.Reason{}
	for _, reply := range p.cfg.Peers.AskResponsive(ctx, s.Coordinators,
		&choirv1.PresenceRequest{Declined: id.Key()}) {
		for _, node := range reply.Declining {
			if _, known := declined[node]; !known {
				declined[node] = nil
			}
		}
		for _, d := range reply.Declined {
			declined[d.Node] = sanitize(d.Reason, d.Cause)
		}
	}
	p.Declines.mu.Lock()
	defer p.Declines.mu.Unlock()
	for node, reported := range p.Declines.jobs[id.Job] {
		if reported.id == id {
			declined[node] = reported.reason
		}
	}
	return declined
}

// WhyDeclined summarises why nodes declined an attempt at any coordinator, with the most frequent
// reasons first. It returns nil if no node declined.
func (p *Tracker) WhyDeclined(
	ctx context.Context, s *state.State, id attempt.ID,
) *reasons.Reason {
	all := p.Declines.reasons(id)
	for _, reply := range p.cfg.Peers.AskResponsive(ctx, s.Coordinators,
		&choirv1.PresenceRequest{Declined: id.Key()}) {
		all = append(all, reply.Declined...)
	}
	// Group the nodes by the text of their reason, which is the key of both maps.
	nodes, why := map[string][]string{}, map[string]*reasons.Reason{}
	for _, d := range all {
		reason := sanitize(d.Reason, d.Cause)
		if text := reason.String(); !slices.Contains(nodes[text], d.Node) {
			nodes[text], why[text] = append(nodes[text], d.Node), reason
		}
	}
	texts := slices.SortedFunc(maps.Keys(nodes), func(a, b string) int {
		return cmp.Or(cmp.Compare(len(nodes[b]), len(nodes[a])), cmp.Compare(a, b))
	})
	var parts []*reasons.Reason
	for _, text := range texts[:min(len(texts), 3)] {
		names := nodes[text]
		slices.Sort(names)
		more := ""
		if len(names) > 3 {
			names, more = names[:3], fmt.Sprintf(" and %d more", len(names)-3)
		}
		who := strings.Join(names, ", ") + more
		parts = append(parts, reasons.New(reasons.Declined, who, why[text]))
	}
	return reasons.Join(parts...)
}

// DeclinedFunc returns a function that reports whether a node has declined an attempt or been
// revoked.
func (d *Declines) DeclinedFunc(
	s *state.State, key attempt.ID, declinedElsewhere []string,
) func(node string) bool {
	declined := map[string]bool{}
	for _, node := range append(d.Nodes(key), declinedElsewhere...) {
		declined[node] = true
	}
	return func(node string) bool { return declined[node] || s.Member(node).Revoked }
}

// Unmasked lists the nodes that have reported to any coordinator that they already helped to unmask
// the attempt's round. The list may contain duplicates.
func (p *Tracker) Unmasked(ctx context.Context, s *state.State, id attempt.ID) []string {
	nodes := p.Declines.unmasked(id)
	for _, reply := range p.cfg.Peers.AskResponsive(ctx, s.Coordinators,
		&choirv1.PresenceRequest{Declined: id.Key()}) {
		nodes = append(nodes, reply.Used...)
	}
	return nodes
}
