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

// A condition is a node's health report. The conditions of a large fleet add up to megabytes, so
// coordinators include only their digests when they exchange node statuses. A coordinator fetches a
// missing condition on demand from the coordinator that the node polled last.

const (
	conditionPageBytes = 1 << 20 // a response to a peer ends once it reaches this size
	conditionPageNodes = 2048    // maximum number of nodes in one request
	// firstConditionTimeout is how long a node may poll without sending its first condition.
	firstConditionTimeout = 4 * MaxPoll
	// A stored condition is stale if the node keeps calling for longer than maxUnconfirmedAge but
	// no poll sends or confirms the condition. This happens when the node has switched to a
	// coordinator that runs an older version of choir.
	maxUnconfirmedAge = time.Hour
)

// Condition is a node's sanitised, encoded health report, which covers its machine, imports and
// served models. It is immutable. The zero value means that there is no report.
type Condition struct {
	digest  uint64 // 0 only in the zero Condition
	encoded []byte
}

func conditionOf(encoded []byte) Condition {
	sum := sha256.Sum256(encoded)
	return Condition{binary.BigEndian.Uint64(sum[:]) | 1, encoded}
}

// sanitizedCondition sanitises a condition received from another coordinator, whose version may
// have looser limits. It keeps the digest of the original encoding, which that coordinator uses to
// identify the condition.
func sanitizedCondition(encoded []byte) Condition {
	c := conditionOf(encoded)
	if reported := c.Decode(); reported != nil {
		c.encoded = encodeSanitized(reported)
	}
	return c
}

func encodeSanitized(reported *choirv1.Condition) []byte {
	// cannot fail: sanitised strings are valid UTF-8
	encoded, _ := proto.Marshal(livequality.Sanitize(reported))
	return encoded
}

// Decode returns a decoded copy of the condition that the caller may modify. It returns nil for the
// zero Condition.
func (c Condition) Decode() *choirv1.Condition {
	out := &choirv1.Condition{}
	if c.digest == 0 || proto.Unmarshal(c.encoded, out) != nil {
		return nil
	}
	return out
}

// conditionRef identifies the version of a node's condition that a coordinator holds.
type conditionRef struct {
	digest uint64
	ago    time.Duration // time since a poll sent or confirmed the condition; 0 if none did
	at     string        // name of the coordinator; empty for this coordinator
}

func (h conditionRef) isNewer(than conditionRef) bool {
	return h.ago > 0 && (than.ago == 0 || h.ago < than.ago)
}

// NoteCondition records the condition in a node's poll. Call it before NoteReport. Both methods
// ignore a poll that the node has cancelled.
//
// A poll may lack a condition: a node does not resend it on the same connection, and sends none
// before it has received its first reply. After a node reconnects or changes version, it must send
// a condition within firstConditionTimeout. Otherwise it is assumed to have been downgraded, and
// its condition is cleared.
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

// LocalConditions returns the conditions of the given nodes, for a peer that has requested them.
// The result is limited to one page, so it may cover only the first of these nodes.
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

// Conditions returns the latest condition of each node in the given fleet, except for revoked
// nodes. If a coordinator stops responding during the call, an older condition is used instead.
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

// cachedConditions returns the latest conditions that are available without an RPC. The second
// result maps each other coordinator to the nodes whose newer conditions must be fetched from it.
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
