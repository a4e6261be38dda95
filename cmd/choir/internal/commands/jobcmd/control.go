package jobcmd

import (
	"context"
	"fmt"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/client"
	"choir.example/cmd/choir/internal/jobfile"
	"choir.example/internal/rpc"
	"choir.example/internal/state"
	"choir.example/internal/usererr"
	choirv1 "choir.example/proto/choir/v1"
)

// jobNameFlags holds the job name argument and the common flags of commands that control a job.
type jobNameFlags struct {
	client.ContextFlag
	cli.OutputFlag
	Name string `arg:"" help:"The job's name." identifier:""`
}

// checkInMessages describes the actions that do not wait for a round that admits devices.
var checkInMessages = map[string]string{
	state.ActionStop:  "stops now; a round that is waiting for devices discards its updates",
	state.ActionPause: "pauses now; a round that is waiting for devices keeps its updates",
}

// control sends an action for the job to the coordinators and prints what will happen.
func (c jobNameFlags) control(
	ctx context.Context, t *cli.Terminal, req *choirv1.ControlJobRequest, message string,
) error {
	f, err := c.Open(t)
	if err != nil {
		return err
	}
	action := req.Action
	req.Name = c.Name
	reply, err := f.Operators().ControlJob(ctx, req)
	if status.Code(err) == codes.FailedPrecondition && rpc.Reason(err) != rpc.Unmasks {
		return usererr.WithHint(client.Explain(err),
			fmt.Sprintf("run choir job show %s to see the job's state and the reason for it", c.Name))
	}
	if err != nil {
		return client.JobError(c.Name, err)
	}
	client.PrintWarnings(t.Err, f.Reader.Address(reply.Offers, reply.Warnings...))
	if action == state.ActionStop || action == state.ActionPause {
		// The action has succeeded, so an error here only leaves the general message.
		s, _ := f.Operators().GetJob(ctx, &choirv1.GetJobRequest{Name: c.Name, Last: 1})
		if declaredBy(s).ChecksIn() {
			message = checkInMessages[action]
		}
	}
	if reply.Early {
		message = "is starting its next run"
	} else if action == state.ActionResume || action == state.ActionContinue {
		message += fmt.Sprintf(" to round %d", reply.Rounds)
	}
	return c.PrintResult(t, t.Err, map[string]any{"name": c.Name, "action": action,
		"last_round": reply.Rounds}, "job %s %s", c.Name, message)
}

// stopCommand implements `choir job stop`.
type stopCommand struct{ jobNameFlags }

// Help returns the detailed text for --help.
func (stopCommand) Help() string { return "Example: choir job stop purchase" }

// Run stops the job.
func (c *stopCommand) Run(ctx context.Context, t *cli.Terminal) error {
	return c.control(ctx, t, &choirv1.ControlJobRequest{Action: state.ActionStop},
		"will stop after the current round")
}

// pauseCommand implements `choir job pause`.
type pauseCommand struct{ jobNameFlags }

// Help returns the detailed text for --help.
func (pauseCommand) Help() string { return "Example: choir job pause purchase" }

// Run pauses the job.
func (c *pauseCommand) Run(ctx context.Context, t *cli.Terminal) error {
	return c.control(ctx, t, &choirv1.ControlJobRequest{Action: state.ActionPause},
		"will pause after the current round")
}

// resumeCommand implements `choir job resume`.
type resumeCommand struct {
	jobNameFlags
	jobfile.UnmaskFlag
}

// Help returns the detailed text for --help.
func (resumeCommand) Help() string { return "Example: choir job resume purchase" }

// Run resumes the job.
func (c *resumeCommand) Run(ctx context.Context, t *cli.Terminal) error {
	return c.control(ctx, t, &choirv1.ControlJobRequest{Action: state.ActionResume, Unmask: c.Unmask},
		"continues")
}

// continueCommand implements `choir job continue`.
type continueCommand struct {
	jobNameFlags
	jobfile.UnmaskFlag
	Rounds uint64 `help:"Extra rounds to train. 0 resumes a job that was stopped or has failed, and finishes its planned rounds." default:"0" placeholder:"N"`
}

// Help returns the detailed text for --help.
func (continueCommand) Help() string {
	return `A job that was stopped after round 5 of 10 trains five more rounds without --rounds, and six more
with --rounds 1. A failed job retries the failed round, up to max_attempts times. A finished job
requires --rounds; its new rounds are numbered after its evaluation round, and it publishes another
release. If the privacy policy requires approvals, a job with added rounds waits for a new approval.

A recurring job that is waiting for its next run starts that run now. However, if the job is
private, masked or approved by an officer, it keeps its schedule, and only a failed run is retried.

Example: choir job continue purchase --rounds 10`
}

// Run continues the job.
func (c *continueCommand) Run(ctx context.Context, t *cli.Terminal) error {
	if c.Rounds > 1e6 {
		return usererr.Usage(fmt.Sprintf("--rounds is %d; expected 0 to 1000000", c.Rounds), "")
	}
	req := &choirv1.ControlJobRequest{Action: state.ActionContinue, Rounds: c.Rounds, Unmask: c.Unmask}
	err := c.control(ctx, t, req, "continues")
	if rpc.Reason(err) == rpc.NoRounds {
		return usererr.WithHint(err, "add --rounds N to train N extra rounds")
	}
	return err
}
