package modelcmd

import (
	"fmt"
	"io"
	"time"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/internal/present/format"
	choirv1 "choir.example/proto/choir/v1"
)

// canaryView describes a canary release: the share of nodes that serve it, and how it performs
// compared with the previous release.
type canaryView struct {
	Percent uint32 `json:"percent"` // share of the nodes that get the canary
	// version of the previous release, which the other nodes keep serving
	After     uint64       `json:"after"`
	Own       *servingView `json:"own,omitempty"`
	Before    *servingView `json:"before,omitempty"`
	Objection string       `json:"objection,omitempty"` // why promoting the canary requires --force
}

// servingView holds a release's live metrics, aggregated over the nodes that serve it.
type servingView struct {
	Nodes    uint32  `json:"nodes"`
	Requests int64   `json:"requests"`
	Failed   int64   `json:"failed"`
	Latency  float64 `json:"latency_ms"` // 95th percentile
	Outcomes int64   `json:"outcomes"`   // predictions whose outcome is known
	Correct  int64   `json:"correct"`
}

func newCanaryView(c *choirv1.Canary) *canaryView {
	return &canaryView{c.Percent, c.After, newServingView(c.Own), newServingView(c.Before),
		c.Objection}
}

func newServingView(s *choirv1.ServingSum) *servingView {
	if s == nil {
		return nil
	}
	return &servingView{s.Nodes, s.Requests, s.Failed, float64(s.LatencyUs) / 1000, s.Examples,
		s.Correct}
}

// otherNodes describes the nodes outside a canary, given the version that they keep.
func otherNodes(kept uint64) string {
	if kept == 0 {
		return "the others have no release, because theirs was recalled"
	}
	return fmt.Sprintf("the others keep release %d", kept)
}

// print shows the canary's live metrics next to those of the previous release.
func (c *canaryView) print(t *cli.Terminal, r releaseView) error {
	fmt.Fprintf(t.Out, "%d %% of the nodes get this release; %s\n", c.Percent, otherNodes(c.After))
	if c.After == 0 && c.Own != nil && !r.Deleted {
		fmt.Fprintf(t.Out, "choir model promote %s --force rolls it out to all nodes\n\n", r.Model)
	}
	if c.Own == nil || c.After == 0 {
		return nil
	}
	tab := cli.NewTable("RELEASE", "NODES", "REQUESTS", "FAILED", "P95 LATENCY", "OUTCOMES", "CORRECT")
	for _, row := range []struct {
		version uint64
		*servingView
	}{{r.Version, c.Own}, {c.After, c.Before}} {
		right := ""
		if row.Outcomes > 0 {
			right = format.Metric(float64(row.Correct) / float64(row.Outcomes))
		}
		tab.Add(row.version, row.Nodes, row.Requests, row.Failed,
			time.Duration(row.Latency*float64(time.Millisecond)), row.Outcomes, right)
	}
	if err := tab.Print(t.Out, "no reports"); err != nil {
		return err
	}
	c.noteNoOutcomes(t.Out)
	if c.Objection != "" {
		fmt.Fprintln(t.Out, "not ready for promotion:", c.Objection)
	}
	fmt.Fprint(t.Out, "waiting for an operator: ")
	if !r.Deleted {
		fmt.Fprintf(t.Out, "choir model promote %s rolls it out to all nodes, ", r.Model)
	}
	fmt.Fprintf(t.Out, "choir model rollback %s --to %d ends the canary\n\n", r.Model, c.After)
	return nil
}

// noteNoOutcomes prints a note if accuracy cannot be compared because neither release has feedback.
func (c *canaryView) noteNoOutcomes(w io.Writer) {
	if c.Own != nil && c.Own.Outcomes == 0 && c.Before.Outcomes == 0 {
		fmt.Fprintln(w, "accuracy was not compared: a release needs feedback from at least two nodes, "+
			"and neither release has that yet")
	}
}
