package upcmd

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/client"
	"choir.example/cmd/choir/internal/coordinatorfile"
	"choir.example/cmd/choir/internal/shopsfile"
	"choir.example/internal/platform/pause"
	"choir.example/internal/state"
	"choir.example/internal/usererr"
	choirv1 "choir.example/proto/choir/v1"
)

// checkReachable rejects a federation that can never have a node, because it has no local shops and
// no address for other machines. `address` is the value of --address.
func (d *deployment) checkReachable(address string) error {
	if len(d.shops) > 0 || address != "" {
		return nil
	}
	if saved, err := readState(d.folder); err != nil || saved.Opened {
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
	return len(members) > 0 || slices.ContainsFunc(d.jobs,
		func(j *folderJob) bool { return len(j.nodesNotServing()) < len(d.runningShops()) })
}

// raiseCohortOnJoin waits for a second node, and then ends the automatic minimum_cohort: 1 of a
// single shop. Otherwise a round could publish a model of the newcomer's update alone.
func (d *deployment) raiseCohortOnJoin(ctx context.Context) error {
	end, err := d.takeTurn(ctx)
	if err != nil {
		return nil
	}
	single := slices.DeleteFunc(slices.Clone(d.jobs),
		func(j *folderJob) bool { return !j.hasSingleNode() })
	if len(single) == 0 {
		end()
		return nil
	}
	local := d.shops[0].config
	end()
	for {
		members, _ := d.remoteNodes(ctx)
		// After a move, one of the remote nodes is the shop itself.
		if len(members) > 1 || len(members) == 1 && local.MovedTo() == "" {
			break
		}
		if pause.For(ctx, time.Second) != nil {
			return nil
		}
	}
	if end, err = d.takeTurn(ctx); err != nil {
		return nil
	}
	defer end()
	d.state.Joined = true
	if err := d.saveState(); err != nil {
		d.warn(err)
	}
	for _, j := range single {
		err := j.raiseCohort(ctx)
		if err == nil || ctx.Err() != nil {
			continue
		}
		d.warn(err)
		// An error stops choir up, and with it the job.
		if err := j.pauseIfSingle(ctx, j.operator); err != nil && ctx.Err() == nil {
			return err
		}
	}
	return nil
}

// pauseIfSingle pauses a job that still has minimum_cohort: 1, after the update that should have
// raised it has failed.
func (j *folderJob) pauseIfSingle(ctx context.Context, f *client.Federation) error {
	name := j.record.Job.Name
	s, err := f.Operators().GetJob(ctx, &choirv1.GetJobRequest{Name: name, Last: 1})
	switch {
	case status.Code(err) == codes.NotFound:
		return nil
	case err != nil:
	case !isActive(s.State) || cmp.Or(s.PendingSpec, s.Spec).GetMinimumCohort() > 1:
		return nil
	default:
		_, err = f.Operators().ControlJob(ctx,
			&choirv1.ControlJobRequest{Name: name, Action: state.ActionPause, ForProtection: true})
	}
	if err != nil {
		return fmt.Errorf("pause job %s, which has minimum_cohort: 1: %w", name, client.Explain(err))
	}
	j.printf("paused job %s, because another node has joined and its minimum_cohort is still 1; once "+
		"choir up has applied %s, run choir job resume %[1]s", name, j.file)
	return nil
}

func (j *folderJob) raiseCohort(ctx context.Context) error {
	started := j.jobOnDisk
	if err := j.readJob(ctx); err != nil {
		return err
	}
	if !j.jobOnDisk.sameFiles(started) {
		return usererr.WithHint(fmt.Errorf("%s or its schema was edited", j.file), "restart choir up")
	}
	return j.apply(ctx, j.operator)
}
