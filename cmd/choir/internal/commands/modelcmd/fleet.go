package modelcmd

import (
	"fmt"
	"io"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/view"
	"choir.example/internal/present/format"
	"choir.example/internal/present/rollout"
	choirv1 "choir.example/proto/choir/v1"
)

// groupView counts the nodes that serve the same release in the same state.
type groupView struct {
	view.Delivery
	Nodes uint32   `json:"nodes"`
	Away  uint32   `json:"away"`
	Names []string `json:"names"` // names of the first few nodes
}

// printFleet shows which releases of a model the nodes serve.
func printFleet(w io.Writer, groups []*choirv1.UptakeGroup) error {
	if len(groups) == 0 {
		return nil
	}
	tab, verified := cli.NewTable("SERVES", "NODES", "OFFLINE", "NAMES", "DETAILS"), false
	for _, g := range groups {
		tab.Add(rollout.GroupRelease(g), g.Nodes, g.Away, rollout.Names(g),
			rollout.ExplainState(g.Uptake))
		verified = verified || g.Uptake.VerifiedOnly
	}
	fmt.Fprintln(w)
	if err := tab.Print(w, ""); err != nil || !verified {
		return err
	}
	_, err := fmt.Fprintln(w, rollout.VerifiedNote)
	return err
}

// warnStillServed warns that nodes will keep serving a release after it is deleted.
func warnStillServed(w io.Writer, r *choirv1.Release) {
	if r.Canary.GetOwn() != nil {
		fmt.Fprintf(w, "warning: release %d is a running canary; if you delete it, the canary nodes "+
			"keep serving it, and you can no longer promote it\n", r.Version)
		if r.Canary.After > 0 {
			fmt.Fprintf(w, "hint: run choir model rollback %s --to %d to end the canary\n",
				r.Model, r.Canary.After)
		}
		return
	}
	nodes := 0
	for _, g := range r.Fleet {
		if g.Uptake.Version == r.Version {
			nodes += int(g.Nodes)
		}
	}
	if nodes > 0 {
		fmt.Fprintf(w, "warning: release %d remains in use on %s\nhint: run choir model rollback %s "+
			"--to VERSION to replace it\n", r.Version, format.Count(nodes, "node"), r.Model)
	}
}
