package timing

import (
	"fmt"
	"strings"
	"time"

	"choir.example/internal/present/format"
	"choir.example/internal/present/groups"
	choirv1 "choir.example/proto/choir/v1"
)

// Round is the time breakdown of one attempt at a round.
type Round struct {
	Opened  time.Time `json:"opened"`
	Seconds float64   `json:"seconds"`
	// Before is the idle time, in seconds, between the previous attempt and this one.
	Before float64 `json:"seconds_before"`
	// Parts splits the duration between the nodes and the coordinators. It is nil if the attempt is
	// still running, or if the leader changed during it.
	Parts     *Parts     `json:"parts,omitempty"`
	WaitedFor *Straggler `json:"waited_for,omitempty"`
}

// Parts divides the duration of an attempt between the nodes and the coordinators.
type Parts struct {
	Nodes float64 `json:"nodes_seconds"` // time until the nodes' updates were stored
	// time for aggregation, the model update and commits
	Coordinator float64 `json:"coordinator_seconds"`
	// Steps breaks down the time spent waiting for nodes, with one entry for each step of secure
	// aggregation. It is set only for masked rounds.
	Steps []Step `json:"steps,omitempty"`
}

// Step records how long one step of a masked round waited for nodes.
type Step struct {
	Step    string  `json:"step"`
	Seconds float64 `json:"seconds"`
}

// Straggler describes the slowest node of a round, which the round had to wait for.
type Straggler struct {
	Node    string  `json:"node"`
	Others  uint32  `json:"others,omitempty"` // number of other nodes that took equally long
	Seconds float64 `json:"seconds"`          // extra time spent waiting for this node
	Missed  bool    `json:"missed,omitempty"` // the node did not respond
}

// RoundOf converts the protobuf message m to a Round. It returns nil if m is nil.
func RoundOf(m *choirv1.RoundTime) *Round {
	if m == nil {
		return nil
	}
	r := &Round{Opened: time.UnixMilli(m.OpenedMs).UTC(), Seconds: seconds(m.Ms),
		Before: seconds(m.BeforeMs)}
	if len(m.Steps) > 0 {
		r.Parts = &Parts{}
		var nodes uint64
		for _, s := range m.Steps {
			nodes += s.Ms
			if name := groups.Step(s.Step); name != "" {
				r.Parts.Steps = append(r.Parts.Steps, Step{name, seconds(s.Ms)})
			}
		}
		r.Parts.Nodes, r.Parts.Coordinator = seconds(nodes), seconds(m.Ms-min(nodes, m.Ms))
	}
	if s := m.Straggler; s != nil {
		r.WaitedFor = &Straggler{s.Node, s.Others, seconds(s.Ms), s.Missed}
	}
	return r
}

// Cells returns three table cells: the attempt's total duration, the time spent waiting for nodes,
// and the slowest node.
func (r *Round) Cells() (took, nodes, straggler string) {
	if r == nil {
		return "", "", ""
	}
	if r.Parts != nil {
		nodes = Duration(r.Parts.Nodes)
	}
	if s := r.WaitedFor; s != nil {
		straggler = fmt.Sprintf("%s%s (%s%s)", s.Node,
			textIf(s.Others > 0, fmt.Sprintf(" and %d more", s.Others)),
			Duration(s.Seconds), textIf(s.Missed, ", no response"))
	}
	return Duration(r.Seconds), nodes, straggler
}

func (p *Parts) text() string {
	var steps []string
	for _, s := range p.Steps {
		steps = append(steps, s.Step+" "+Duration(s.Seconds))
	}
	return fmt.Sprintf("%s for the nodes%s, %s for the coordinators", Duration(p.Nodes),
		textIf(steps != nil, " ("+strings.Join(steps, ", ")+")"), Duration(p.Coordinator))
}

func (r *Round) text(number uint64) string {
	parts := "no breakdown is available, because the leader changed"
	if r.Parts != nil {
		parts = r.Parts.text()
	}
	text := fmt.Sprintf("round %d took %s: %s", number, Duration(r.Seconds), parts)
	if s := r.WaitedFor; s != nil {
		who := s.Node + " alone"
		if s.Others > 0 {
			who = s.Node + " and " + format.Count(s.Others, "other node")
		}
		text += fmt.Sprintf("; it waited an extra %s for %s%s", Duration(s.Seconds), who,
			textIf(s.Missed, " (no response)"))
	}
	return text
}

// roundLines describes the last finished training round (or, if there is none, the last finished
// round of any kind), followed by the totals over all attempts in s.
func roundLines(s *choirv1.JobStatus) (lines []string) {
	const train = choirv1.RoundKind_ROUND_KIND_TRAIN
	var last *choirv1.RoundStatus
	var sum attemptTotals
	for _, m := range s.Rounds {
		if m.Time == nil || m.State != "closed" && m.State != "abandoned" {
			continue
		}
		if m.Kind == train || last.GetKind() != train {
			last = m
		}
		sum.add(m.Round, RoundOf(m.Time))
		if s.TotalUsage != nil && m.Time.OpenedMs < s.Usage.GetStartedMs() {
			sum.earlierRuns = true
		}
	}
	if last != nil {
		lines = append(lines, RoundOf(last.Time).text(last.Round))
	}
	if sum.count > 1 {
		lines = append(lines, sum.text())
	}
	return lines
}

// attemptTotals accumulates the durations of attempts, in seconds.
type attemptTotals struct {
	count            int
	first, last      uint64 // round numbers of the first and the last attempt
	earlierRuns      bool   // some of the attempts belong to earlier runs of the job
	parts            Parts
	between, unknown float64
	// waited holds the total delay, in seconds, that each node caused by being the last to finish
	// an attempt.
	waited map[string]float64
	// waits counts how often each node delayed an attempt by being the last to finish.
	waits   map[string]int
	slowest string
}

func (a *attemptTotals) add(number uint64, r *Round) {
	if a.count == 0 {
		a.first = number
	}
	a.last = number
	a.count++
	a.between += r.Before
	if r.Parts == nil {
		a.unknown += r.Seconds
	} else {
		a.parts.Nodes += r.Parts.Nodes
		a.parts.Coordinator += r.Parts.Coordinator
	}
	if s := r.WaitedFor; s != nil && s.Others == 0 {
		if a.waited == nil {
			a.waited, a.waits = map[string]float64{}, map[string]int{}
		}
		a.waits[s.Node]++
		a.waited[s.Node] += s.Seconds
		if a.waited[s.Node] > a.waited[a.slowest] {
			a.slowest = s.Node
		}
	}
}

func (a *attemptTotals) text() string {
	rounds := fmt.Sprint("round ", a.first)
	if a.last != a.first {
		rounds = fmt.Sprintf("rounds %d to %d", a.first, a.last)
	}
	return fmt.Sprintf("%d attempts at %s%s took %s, plus %s between rounds%s%s", a.count, rounds,
		textIf(a.earlierRuns, ", including earlier runs,"), a.parts.text(), Duration(a.between),
		textIf(a.unknown > 0, ", "+Duration(a.unknown)+" during leader changes"),
		textIf(a.slowest != "", fmt.Sprintf("; the node that caused the longest total wait was %s: "+
			"%s over %s",
			a.slowest, Duration(a.waited[a.slowest]), format.Count(a.waits[a.slowest], "attempt"))))
}
