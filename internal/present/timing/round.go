package timing

import (
	"fmt"
	"strings"
	"time"

	"choir.example/internal/present/format"
	"choir.example/internal/present/groups"
	choirv1 "choir.example/proto/choir/v1"
)

// Round is where the time of an attempt went.
type Round struct {
	Opened    time.Time  `json:"opened"`
	Seconds   float64    `json:"seconds"`
	Before    float64    `json:"seconds_before"`  // the job ran without an open round
	Parts     *Parts     `json:"parts,omitempty"` // absent if it is open, or its leader changed
	WaitedFor *Straggler `json:"waited_for,omitempty"`
}

// Parts add up to the seconds of an attempt.
type Parts struct {
	Nodes       float64 `json:"nodes_seconds"`       // until their answers were stored
	Coordinator float64 `json:"coordinator_seconds"` // sums, the next model and commits
	Steps       []Step  `json:"steps,omitempty"`     // of a masked round; they add up to Nodes
}

// Step is how long a step of a masked round waited for nodes.
type Step struct {
	Step    string  `json:"step"`
	Seconds float64 `json:"seconds"`
}

// Straggler is the node for which a round waited last.
type Straggler struct {
	Node    string  `json:"node"`
	Others  uint32  `json:"others,omitempty"` // that it waited for equally long
	Seconds float64 `json:"seconds"`          // after all further nodes
	Missed  bool    `json:"missed,omitempty"` // it waited in vain
}

// RoundOf reads a message, which may be nil.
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

// Cells returns the duration, the nodes' part of it, and the straggler for a table.
func (r *Round) Cells() (took, nodes, straggler string) {
	if r == nil {
		return "", "", ""
	}
	if r.Parts != nil {
		nodes = Duration(r.Parts.Nodes)
	}
	if s := r.WaitedFor; s != nil {
		straggler = fmt.Sprintf("%s%s (%s%s)", s.Node,
			textIf(s.Others > 0, fmt.Sprintf(" +%d", s.Others)),
			Duration(s.Seconds), textIf(s.Missed, ", in vain"))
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
	parts := "its leader changed, so the parts are not known"
	if r.Parts != nil {
		parts = r.Parts.text()
	}
	text := fmt.Sprintf("round %d took %s: %s", number, Duration(r.Seconds), parts)
	if s := r.WaitedFor; s != nil {
		who := s.Node + " alone"
		if s.Others > 0 {
			who = s.Node + " and " + format.Count(s.Others, "other node")
		}
		text += fmt.Sprintf("; it waited %s for %s%s", Duration(s.Seconds), who,
			textIf(s.Missed, ", in vain"))
	}
	return text
}

// roundLines describes the last training round that has ended, or else the last of any kind, and
// then the status's attempts together.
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

// attemptTotals adds up the seconds of attempts.
type attemptTotals struct {
	count            int
	first, last      uint64 // numbers of rounds
	earlierRuns      bool   // some attempts precede the latest run
	parts            Parts
	between, unknown float64
	waited           map[string]float64 // by the node for which they waited alone
	waits            map[string]int     // how many attempts each of these sums covers
	slowest          string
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
	return fmt.Sprintf("%d attempts at %s%s took %s, %s between rounds%s%s", a.count, rounds,
		textIf(a.earlierRuns, ", including earlier runs,"), a.parts.text(), Duration(a.between),
		textIf(a.unknown > 0, ", "+Duration(a.unknown)+" across changes of leader"),
		textIf(a.slowest != "", fmt.Sprintf("; in total they waited most for %s alone: %s, summed over %s",
			a.slowest, Duration(a.waited[a.slowest]), format.Count(a.waits[a.slowest], "attempt"))))
}
