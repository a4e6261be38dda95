package presence

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"maps"
	"slices"
	"sync"
	"time"

	"choir.example/coordinator/state"
	"choir.example/internal/eval/livequality"
	"choir.example/internal/protocol"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/protobuf/proto"
)

// The conditions of a large fleet have megabytes, so sightings carry only their digests. Whoever
// wants them fetches those that it lacks, from the coordinator that each node polled last.

const (
	conditionPageBytes = 1 << 20 // an answer to a peer ends after so many
	conditionPageNodes = 2048    // the most that one request names
	// firstConditionTimeout is how long a node may poll before it tells its first condition.
	firstConditionTimeout = 4 * MaxPoll
	// A node that has called for so long without confirming its condition has moved to an older
	// coordinator. The condition is out of date then.
	maxUnconfirmedAge = time.Hour
)

// Condition is a node's clean condition, encoded. It never changes. The zero value is none.
type Condition struct {
	digest  uint64 // never 0, unless there is none
	encoded []byte
}

func conditionOf(encoded []byte) Condition {
	sum := sha256.Sum256(encoded)
	return Condition{binary.BigEndian.Uint64(sum[:]) | 1, encoded}
}

// sanitizedCondition returns a condition from another coordinator, whose program may allow more
// than this one. It keeps the digest by which that coordinator knows it.
func sanitizedCondition(encoded []byte) Condition {
	c := conditionOf(encoded)
	if reported := c.Decode(); reported != nil {
		c.encoded = encodeSanitized(reported)
	}
	return c
}

func encodeSanitized(reported *choirv1.Condition) []byte {
	encoded, _ := proto.Marshal(livequality.Sanitize(reported)) // its texts are valid UTF-8
	return encoded
}

// Decode returns a copy that the caller owns, or nil if there is none.
func (c Condition) Decode() *choirv1.Condition {
	out := &choirv1.Condition{}
	if c.digest == 0 || proto.Unmarshal(c.encoded, out) != nil {
		return nil
	}
	return out
}

// conditionRef says which condition a coordinator has of a node.
type conditionRef struct {
	digest uint64
	ago    time.Duration // since the poll that brought or confirmed it; 0 if there was no poll
	at     string        // the coordinator; empty for this one
}

func (h conditionRef) isNewer(than conditionRef) bool {
	return h.ago > 0 && (than.ago == 0 || h.ago < than.ago)
}

// NoteCondition records the condition in a poll. Call it before NoteReport; like that, it ignores a
// poll that the node has given up. A node leaves out a condition that the same connection has
// carried, and tells none before its first reply. One that begins anew and still tells none after
// that has been downgraded.
func (p *Tracker) NoteCondition(poll context.Context, node string, req *choirv1.PollRequest) {
	var reported Condition
	if req.Condition != nil {
		reported = conditionOf(encodeSanitized(req.Condition))
	}
	now := p.cfg.Now()
	p.mu.Lock()
	defer p.mu.Unlock()
	if poll.Err() != nil || req.Leaving && req.Condition == nil {
		return
	}
	r := p.recordOf(node)
	if req.Condition == nil && protocol.NodeConditions.In(req.Protocol) {
		restarted := req.Report != nil &&
			(r.reconnected || printable(req.Report.Version) != r.report.GetVersion())
		if restarted && r.awaited.IsZero() {
			r.awaited = now
		}
		if r.awaited.IsZero() {
			r.confirmed = now
			return
		}
		if now.Sub(r.awaited) < firstConditionTimeout {
			return
		}
	}
	p.unsaved = p.unsaved || reported.digest != r.condition.digest
	r.condition, r.confirmed, r.reconnected, r.awaited = reported, now, false, time.Time{}
}

// LocalConditions returns what a peer asks for: the conditions of the first nodes, about a page.
func (p *Tracker) LocalConditions(nodes []string) (page []*choirv1.NodeCondition) {
	p.mu.Lock()
	defer p.mu.Unlock()
	size := 0
	for _, node := range nodes[:min(len(nodes), conditionPageNodes)] {
		one := &choirv1.NodeCondition{Node: node}
		if r := p.nodes[node]; r != nil {
			one.Condition, one.Known = r.condition.encoded, r.condition.digest != 0
		}
		page, size = append(page, one), size+len(one.Condition)
		if size >= conditionPageBytes {
			break
		}
	}
	return page
}

// Conditions returns the newest condition of each node in a fleet that is not revoked. If a
// coordinator stops answering meanwhile, an older condition stands in.
func (p *Tracker) Conditions(
	ctx context.Context, s *state.State, fleet Statuses,
) map[string]Condition {
	all, lacking := p.cachedConditions(s, fleet)
	pages := make([][]*choirv1.NodeCondition, len(s.Coordinators))
	var wg sync.WaitGroup
	for i, peer := range s.Coordinators {
		wg.Go(func() { pages[i] = p.fetchConditions(ctx, peer, lacking[peer.Name]) })
	}
	wg.Wait()
	for _, one := range slices.Concat(pages...) {
		if one.Known {
			all[one.Node] = sanitizedCondition(one.Condition)
		}
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.merged = maps.Clone(all)
	return all
}

// cachedConditions returns the best that needs no call, and by coordinator the nodes of which it
// has a newer condition.
func (p *Tracker) cachedConditions(
	s *state.State, fleet Statuses,
) (all map[string]Condition, lacking map[string][]string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	all, lacking = make(map[string]Condition, len(fleet)), map[string][]string{}
	for node, seen := range fleet {
		member, known := s.Nodes[node]
		if !known || member.Revoked || seen.condition.digest == 0 ||
			seen.condition.ago > seen.Ago+maxUnconfirmedAge {
			continue
		}
		best, want := p.merged[node], seen.condition
		if r := p.nodes[node]; r != nil &&
			(want.at == "" || r.condition.digest == want.digest || best.digest == 0) {
			best = r.condition
		}
		all[node] = best
		if want.at != "" && best.digest != want.digest {
			lacking[want.at] = append(lacking[want.at], node)
		}
	}
	return all, lacking
}

func (p *Tracker) fetchConditions(
	ctx context.Context, peer state.Coordinator, nodes []string,
) (got []*choirv1.NodeCondition) {
	for len(got) < len(nodes) {
		asked := nodes[len(got):min(len(nodes), len(got)+conditionPageNodes)]
		page := p.cfg.Peers.AskResponsive(ctx, []state.Coordinator{peer},
			&choirv1.PresenceRequest{Conditions: asked})[peer.Name].GetConditions()
		if len(page) == 0 {
			break
		}
		got = append(got, page...)
	}
	return got
}
