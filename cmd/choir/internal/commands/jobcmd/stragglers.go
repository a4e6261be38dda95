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

// straggler is a node for which a round waits.
type straggler struct {
	Node    string `json:"node"`
	Stage   string `json:"stage"`           // unknown, downloading, computing or uploading
	Job     string `json:"job,omitempty"`   // set if the node is busy with another job
	Done    uint64 `json:"done,omitempty"`  // bytes of its transfer
	Total   uint64 `json:"total,omitempty"` // bytes
	Stalled uint64 `json:"stalled_seconds"` // since its last progress
	Away    bool   `json:"away,omitempty"`  // it has no connection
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
		text = "it has reported no progress"
	}
	if n.Job != "" {
		text += " for job " + n.Job
	}
	if n.Total > 0 {
		text += fmt.Sprintf(", %s of %s (%d %%)", format.Bytes(n.Done), format.Bytes(n.Total),
			100*n.Done/n.Total)
	}
	if n.Stalled >= 20 { // reports come some seconds apart
		text += fmt.Sprintf(", stalled for %d s", n.Stalled)
	}
	if n.Away {
		text += ", not connected"
	}
	return n.Node + ": " + text
}

// stragglersText names the first nodes for which the open round waits.
func (v *jobView) stragglersText() (lines []string) {
	for _, n := range v.Slow[:min(len(v.Slow), 5)] {
		lines = append(lines, "waits for "+n.String())
	}
	if more := int(v.SlowNodes) - len(lines); more > 0 {
		lines = append(lines, "waits for "+format.Count(more, "more node"))
	}
	return lines
}

// stragglerInterval is the least time between two lists of slow nodes.
const stragglerInterval = 10 * time.Second

// printStragglers prints the slow nodes if they have changed, but not too often.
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
