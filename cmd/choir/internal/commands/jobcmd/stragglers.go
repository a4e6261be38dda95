package jobcmd

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"choir.example/internal/present/format"
	choirv1 "choir.example/proto/choir/v1"
)

// straggler is a node that the open round is waiting for.
type straggler struct {
	Node    string `json:"node"`
	Stage   string `json:"stage"`           // unknown, downloading, computing or uploading
	Job     string `json:"job,omitempty"`   // set if the node is busy with another job
	Done    uint64 `json:"done,omitempty"`  // bytes transferred so far
	Total   uint64 `json:"total,omitempty"` // size of the transfer in bytes
	Stalled uint64 `json:"stalled_seconds"` // seconds since the node last made progress
	Away    bool   `json:"away,omitempty"`  // the node is not connected
}

func newStragglers(s *choirv1.JobStatus) (out []straggler) {
	stages := map[choirv1.Stage]string{
		choirv1.Stage_STAGE_DOWNLOADING: "downloading", choirv1.Stage_STAGE_COMPUTING: "computing",
		choirv1.Stage_STAGE_TRAINER: "computing", choirv1.Stage_STAGE_UPLOADING: "uploading",
	}
	for _, n := range s.Slow {
		p := n.Progress
		one := straggler{Node: n.Node, Stage: cmp.Or(stages[p.GetStage()], "unknown"), Done: p.GetDone(),
			Total: p.GetTotal(), Stalled: n.StalledMs / 1000, Away: n.Away}
		if job := p.GetKey().GetJob(); job != s.Name {
			one.Job = job
		}
		out = append(out, one)
	}
	return out
}

func (n straggler) String() string {
	text := n.Stage
	if text == "unknown" {
		text = "no progress reported"
	}
	if n.Job != "" {
		text += " for job " + n.Job
	}
	if n.Total > 0 {
		text += fmt.Sprintf(", %s of %s (%d %%)", format.Bytes(n.Done), format.Bytes(n.Total),
			100*n.Done/n.Total)
	}
	if n.Stalled >= 20 { // shorter gaps between progress reports are normal
		text += fmt.Sprintf(", stalled for %d s", n.Stalled)
	}
	if n.Away {
		text += ", not connected"
	}
	return n.Node + ": " + text
}

// stragglersText lists the first five nodes that the open round is waiting for, and counts the
// rest.
func (v *jobView) stragglersText() (lines []string) {
	for _, n := range v.Slow[:min(len(v.Slow), 5)] {
		lines = append(lines, "waiting for "+n.String())
	}
	if more := int(v.SlowNodes) - len(lines); more > 0 {
		lines = append(lines, "waiting for "+format.Count(more, "more node"))
	}
	return lines
}

// stragglerInterval is the minimum time between two printed lists of slow nodes.
const stragglerInterval = 10 * time.Second

// printStragglers prints the slow nodes if the list has changed, at most once per
// stragglerInterval.
func (w *watcher) printStragglers(v jobView, now time.Time) error {
	lines := v.stragglersText()
	if len(lines) == 0 || slices.Equal(lines, w.stragglerLines) ||
		now.Sub(w.stragglersPrinted) < stragglerInterval {
		return nil
	}
	w.stragglerLines, w.stragglersPrinted = lines, now
	_, err := fmt.Fprintf(w.out, "%s: %s\n", v.Name, strings.Join(lines, "\n"+v.Name+": "))
	return err
}
