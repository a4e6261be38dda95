package main

import (
	"context"
	"fmt"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/client"
	"choir.example/coordinator/state"
	"choir.example/internal/rpc"
	choirv1 "choir.example/proto/choir/v1"
)

// jobName is the argument of commands that control a job.
type jobName struct {
	client.ContextFlag
	cli.OutputFlag
	Name string `arg:"" help:"The job's name."`
}

// control asks for the action and prints what will happen.
func (c jobName) control(
	ctx context.Context, t *cli.Terminal, action string, rounds uint64, says string,
) error {
	f, err := c.Open(t)
	if err != nil {
		return err
	}
	reply, err := f.Operators().ControlJob(ctx,
		&choirv1.ControlJobRequest{Name: c.Name, Action: action, Rounds: rounds})
	if err != nil {
		return jobError(c.Name, err)
	}
	if action == state.ActionResume || action == state.ActionContinue {
		says += fmt.Sprintf(" to round %d", reply.Rounds)
	}
	return c.Tell(t, t.Err, map[string]any{"name": c.Name, "action": action,
		"last_round": reply.Rounds}, "job %s %s", c.Name, says)
}

type jobStop struct{ jobName }

// Help is the text of --help.
func (jobStop) Help() string { return "Example: choir job stop purchase" }

// Run stops the job.
func (c *jobStop) Run(ctx context.Context, t *cli.Terminal) error {
	return c.control(ctx, t, state.ActionStop, 0, "stops after the current round")
}

type jobPause struct{ jobName }

// Help is the text of --help.
func (jobPause) Help() string { return "Example: choir job pause purchase" }

// Run pauses the job.
func (c *jobPause) Run(ctx context.Context, t *cli.Terminal) error {
	return c.control(ctx, t, state.ActionPause, 0, "rests after the current round")
}

type jobResume struct{ jobName }

// Help is the text of --help.
func (jobResume) Help() string { return "Example: choir job resume purchase" }

// Run resumes the job.
func (c *jobResume) Run(ctx context.Context, t *cli.Terminal) error {
	return c.control(ctx, t, state.ActionResume, 0, "continues")
}

type jobMore struct {
	jobName
	Rounds uint64 `help:"Extra rounds to train. 0 resumes a job that was stopped or has failed, and finishes its planned rounds." default:"0" placeholder:"N"`
}

// Help is the text of --help.
func (jobMore) Help() string {
	return `A job that was stopped after round 5 of 10 trains five more rounds without --rounds, and six more
with --rounds 1. A failed job tries the failed round again, up to max_attempts times. A finished
job needs --rounds; its new rounds are numbered after its evaluation, and it publishes another
release. Where the policy asks for approvals, a job with added rounds waits for a new one.

Example: choir job continue purchase --rounds 10`
}

// Run continues the job.
func (c *jobMore) Run(ctx context.Context, t *cli.Terminal) error {
	if c.Rounds > 1e6 {
		return cli.Usage(fmt.Sprintf("--rounds is %d, want 0 to 1000000", c.Rounds), "")
	}
	err := c.control(ctx, t, state.ActionContinue, c.Rounds, "continues")
	if rpc.Reason(err) == rpc.NoRounds {
		return cli.WithHint(err, "add --rounds N, the number of extra rounds")
	}
	return err
}

// jobKeep is `choir job keep`.
type jobKeep struct {
	jobName
	Models uint32 `help:"How many past models to keep." required:"" placeholder:"N"`
}

// Help is the text of --help.
func (jobKeep) Help() string {
	return `Coordinators delete the models of older rounds. A new job keeps 8, or the number in keep_models of
its file. Jobs that were submitted before this limit existed keep all their models until you set
one.

Example: choir job keep purchase --models 8`
}

// Run changes how many models the job keeps.
func (c *jobKeep) Run(ctx context.Context, t *cli.Terminal) error {
	if c.Models < 1 || c.Models > 1e6 {
		return cli.Usage(fmt.Sprintf("--models is %d, want 1 to 1000000", c.Models), "")
	}
	f, err := c.Open(t)
	if err != nil {
		return err
	}
	if _, err := f.Operators().ControlJob(ctx, &choirv1.ControlJobRequest{Name: c.Name,
		Action: state.ActionKeep, KeepModels: c.Models}); err != nil {
		return jobError(c.Name, err)
	}
	return c.Tell(t, t.Err, map[string]any{"name": c.Name, "keep_models": c.Models},
		"job %s now keeps the models of its last %d rounds", c.Name, c.Models)
}

// jobDelete is `choir job delete`.
type jobDelete struct {
	jobName
	Yes bool `help:"Do not ask for confirmation."`
}

// Help is the text of --help.
func (jobDelete) Help() string {
	return `Deletes the rounds of a job that has ended, and their models. Its releases, its records in the
audit log and its name stay.

Example: choir job delete purchase --yes`
}

// Run deletes the job.
func (c *jobDelete) Run(ctx context.Context, t *cli.Terminal) error {
	f, err := c.Open(t)
	if err != nil {
		return err
	}
	if err := cli.Confirm(t, c.Yes,
		"delete job "+c.Name+" and the models of its rounds?"); err != nil {
		return err
	}
	if _, err := f.Upkeep().DeleteJob(ctx, &choirv1.DeleteJobRequest{Name: c.Name}); err != nil {
		return jobError(c.Name, err)
	}
	return c.Tell(t, t.Err, map[string]any{"name": c.Name, "deleted": true},
		"job %s is deleted; its releases and records stay", c.Name)
}
