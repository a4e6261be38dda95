package presence

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"maps"
	"slices"
	"sync"
	"time"

	"choir.example/internal/eval/livequality"
	"choir.example/internal/protocol/alertcode"
	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/protobuf/proto"
)

// A condition is a node's health report. The conditions of a large fleet add up to megabytes, so
// coordinators include only their digests when they exchange node statuses. A coordinator fetches a
// missing condition on demand from the coordinator that the node polled last.

const (
	// conditionPageBytes limits the size of a response that carries health reports to another
	// coordinator. No more reports are added once this size is reached.
	conditionPageBytes = 1 << 20
	// conditionPageNodes is the maximum number of health reports that one request may ask for.
	conditionPageNodes = 2048
	// firstConditionTimeout is how long a node has to send a health report after it reconnects. If
	// the node is still polling without a report after that time, its stored report is cleared.
	firstConditionTimeout = 4 * MaxPoll
	// maxUnconfirmedAge is how long an active node may go without sending or confirming its health
	// report. After that, the stored report is ignored.
	maxUnconfirmedAge = time.Hour
)

// Condition is a node's sanitised, encoded health report, which covers its machine, imports and
// served models. It is immutable. The zero value means that there is no report.
type Condition struct {
	digest  uint64 // digest identifies the report. It is 0 only if there is no report.
	encoded []byte
	// importAlerts is the value of Status.ImportAlerts.
	importAlerts []string
}

func conditionOf(encoded []byte) Condition {
	sum := sha256.Sum256(encoded)
	c := Condition{digest: binary.BigEndian.Uint64(sum[:]) | 1, encoded: encoded}
	c.importAlerts = livequality.CodeSubjects(c.Decode(), alertcode.Import)
	return c
}

// sanitizedCondition sanitises a node's health report that was received from another coordinator.
// That coordinator may run a version of choir with looser limits. The result keeps the digest of
// the original bytes, because the other coordinator identifies the report by that digest.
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

// Decode returns a decoded copy of the health report, which the caller may modify. It returns nil
// if there is no report.
func (c Condition) Decode() *choirv1.Condition {
	out := &choirv1.Condition{}
	if c.digest == 0 || proto.Unmarshal(c.encoded, out) != nil {
		return nil
	}
	return out
}

// conditionRef refers to a node's health report without containing it. It gives the report's
// digest, its age and the coordinator that stores it.
type conditionRef struct {
	digest uint64
	// `ago` is the time since the node last sent or confirmed its health report in a poll. It is 0
	// if the node has done neither.
	ago time.Duration
	// `at` names the coordinator that stores the report. It is empty if this coordinator stores it.
	at string
}

func (h conditionRef) isNewer(than conditionRef) bool {
	return h.ago > 0 && (than.ago == 0 || h.ago < than.ago)
}

// NoteCondition records the health report (Condition) in a node's poll. Call it before NoteReport.
// Both methods ignore a poll that the node has cancelled.
//
// Not every poll has a health report. A node sends none until it has received its first reply, and
// does not repeat a report on the same connection.
//
// After a node reconnects or changes its version of choir, it must send a report within
// firstConditionTimeout. Otherwise its stored report is cleared, because the node has presumably
// been downgraded.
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
	if req.Condition == nil {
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

// LocalConditions returns the health reports of the given nodes, in response to a request from
// another coordinator. The size of the result is limited, so it may omit nodes from the end of the
// list.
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

// Conditions returns the latest health report of each node in the given fleet, except for revoked
// nodes. It fetches missing reports from the other coordinators. If a coordinator does not respond,
// an older cached report is used instead.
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

// cachedConditions returns this coordinator's latest copy of each node's health report. The second
// result says which copies are outdated or missing. It maps the name of another coordinator to the
// nodes whose reports should be fetched from it.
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
