package upcmd

import (
	"context"
	"fmt"
	"slices"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/coordinatorfile"
	"choir.example/cmd/choir/internal/shopsfile"
	"choir.example/internal/usererr"
)

// checkReachable rejects a federation that can never have a node, because it has no local shops and
// no address for other machines. `address` is the value of --address.
func (d *deployment) checkReachable(address string) error {
	if len(d.shops) > 0 || address != "" {
		return nil
	}
	if state, err := readState(d.folder); err != nil || state.Opened {
		return err
	}
	file, err := coordinatorfile.Read(d.folder.CoordinatorConfig())
	if err == nil && !isLoopback(file.Address) {
		return nil
	}
	return usererr.Usage(d.folder.Path(shopsfile.Name)+" lists no shops, and no other machine can "+
		"reach this one", fmt.Sprintf("run choir up %s --address HOST:PORT, with the address at which "+
		"the parties reach this machine", cli.ShellQuote(d.dir())))
}

// remoteNodes returns the names of the nodes that are not in this directory, divided into current
// members and those that were revoked or have left. It returns none if no coordinator responds.
func (d *deployment) remoteNodes(ctx context.Context) (members, former []string) {
	if d.operator == nil {
		return nil, nil
	}
	nodes, _ := d.operator.Nodes(ctx) // warnAboutRevoked reports this error
	for _, n := range nodes {
		switch {
		case cli.Exists(d.folder.NodeConfig(n.Name)):
		case n.Revoked:
			former = append(former, n.Name)
		default:
			members = append(members, n.Name)
		}
	}
	return members, former
}

// awaitedParties returns the parties in shops.yaml that have never enrolled.
func (d *deployment) awaitedParties(ctx context.Context) []string {
	members, former := d.remoteNodes(ctx)
	enrolled := slices.Concat(members, former, d.shopNames())
	return slices.DeleteFunc(slices.Clone(d.shopsFile.Parties),
		func(name string) bool { return slices.Contains(enrolled, name) })
}

// isInUse reports whether a local node serves a model, or other machines need the coordinator. A
// problem with a job must then not stop choir up.
func (d *deployment) isInUse(ctx context.Context) bool {
	members, _ := d.remoteNodes(ctx)
	return len(members) > 0 || len(d.nodesNotServing()) < len(d.runningShops())
}
