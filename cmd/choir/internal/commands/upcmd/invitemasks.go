package upcmd

import (
	"cmp"
	"fmt"
	"io"
	"slices"

	"choir.example/internal/job/jobspec"
	"choir.example/internal/job/mechanism"
	"choir.example/internal/present/format"
	"choir.example/internal/state"
	"choir.example/internal/usererr"
	choirv1 "choir.example/proto/choir/v1"
)

// checkPlain refuses to invite a new machine to a job with unprotected updates, unless --plain is
// set.
func (c *InviteCommand) checkPlain(jobs []*choirv1.JobStatus) error {
	for _, j := range jobs {
		spec := cmp.Or(j.PendingSpec, j.Spec)
		if d := jobspec.Declare(spec); !d.Guarded() && !d.Devices && !c.Plain {
			return usererr.WithHint(fmt.Errorf("job %s has plain updates, so the coordinators "+
				"could read each update of %s", spec.Name, c.Name), "if its owner accepts that, "+
				"add --plain; or first switch the job to privacy: {updates: masked}; see "+
				"docs/explanation/secure-aggregation.md")
		}
	}
	return nil
}

// noteMasks says for each masked job how many more nodes must join before the invited one trains.
// `local` names the nodes in this directory, which the coordinators may not have known as such.
func (c *InviteCommand) noteMasks(
	w io.Writer, jobs []*choirv1.JobStatus, nodes []*choirv1.NodeStatus, local []string,
) {
	masked := false
	for _, j := range jobs {
		spec := cmp.Or(j.PendingSpec, j.Spec)
		d := jobspec.Declare(spec)
		if !d.NeedsSets() {
			continue
		}
		masked = true
		missing := max(mechanism.MinGroup, d.Masks.LeastSum()) - 1
		for _, n := range nodes {
			eligible := state.Node{Labels: n.Labels, Revoked: n.Revoked}.May(spec)
			if jobspec.Declare(j.Spec).NeedsCompleteSets() {
				eligible = eligible && slices.Contains(j.SetCandidates, n.Name)
			}
			if eligible && !n.Local && !slices.Contains(local, n.Name) {
				missing--
			}
		}
		if missing > 0 {
			fmt.Fprintf(w, "choir: note: job %s is masked, so %s from outside the coordinator's "+
				"directory must join before %s trains\n", spec.Name, format.Count(missing,
				"more node"), c.Name)
		} else {
			fmt.Fprintf(w, "choir: note: job %s is masked, and has enough nodes from outside the "+
				"coordinator's directory to hide %s\n", spec.Name, c.Name)
		}
	}
	if masked {
		fmt.Fprintln(w, "choir: note: tokens and directories prove nothing about owners; masks "+
			"hide a node only among nodes that the coordinators' operator does not control")
	}
}
