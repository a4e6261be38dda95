package main

import (
	"reflect"
	"strings"

	"choir.example/cmd/choir/internal/commands/auditcmd"
	"choir.example/cmd/choir/internal/commands/clustercmd"
	"choir.example/cmd/choir/internal/commands/consolecmd"
	"choir.example/cmd/choir/internal/commands/coordinatorcmd"
	"choir.example/cmd/choir/internal/commands/credentialcmd"
	"choir.example/cmd/choir/internal/commands/datacmd"
	"choir.example/cmd/choir/internal/commands/democmd"
	"choir.example/cmd/choir/internal/commands/initcmd"
	"choir.example/cmd/choir/internal/commands/jobcmd"
	"choir.example/cmd/choir/internal/commands/modelcmd"
	"choir.example/cmd/choir/internal/commands/nodecmd"
	"choir.example/cmd/choir/internal/commands/predictcmd"
	"choir.example/cmd/choir/internal/commands/privacycmd"
	"choir.example/cmd/choir/internal/commands/querycmd"
	"choir.example/cmd/choir/internal/commands/simulatecmd"
	"choir.example/cmd/choir/internal/commands/statuscmd"
	"choir.example/cmd/choir/internal/commands/tokencmd"
	"choir.example/cmd/choir/internal/commands/traincmd"
	"choir.example/cmd/choir/internal/commands/trycmd"
	"choir.example/cmd/choir/internal/commands/upcmd"
)

// commandLine lists the top-level commands. Each command group has a package in internal/commands,
// with one file per subcommand.
type commandLine struct {
	Demo        democmd.Command            `cmd:"" help:"Run a demo federation on this machine."`
	Try         trycmd.Command             `cmd:"" help:"Compare federated training with training at each shop alone."`
	Init        initcmd.Command            `cmd:"" help:"Prepare a federation from the draft schemas of its parties."`
	Up          upcmd.Command              `cmd:"" help:"Run a federation from the output of choir try or choir init."`
	Invite      upcmd.InviteCommand        `cmd:"" help:"Create an invitation file for another machine."`
	Join        upcmd.JoinCommand          `cmd:"" help:"Enrol this machine with an invitation and run its node."`
	Status      statuscmd.Command          `cmd:"" help:"Show model quality and open alerts."`
	Coordinator coordinatorcmd.Command     `cmd:"" help:"Run a coordinator."`
	Node        nodeCommand                `cmd:"" help:"Run a node, or show its status."`
	Token       tokencmd.Command           `cmd:"" help:"Manage enrolment tokens for nodes and coordinators."`
	Credential  credentialcmd.Command      `cmd:"" help:"Manage credentials of operators, officers and auditors."`
	Cluster     clustercmd.Command         `cmd:"" help:"Manage coordinators and nodes."`
	Job         jobcmd.Command             `cmd:"" help:"Submit and monitor training jobs."`
	Query       querycmd.Command           `cmd:"" help:"Compute counts, sums, means and quantiles across nodes."`
	Train       traincmd.Command           `cmd:"" help:"Train a model locally, without a federation."`
	Simulate    simulatecmd.Command        `cmd:"" help:"Run experiments with simulated federations."`
	Model       modelcmd.Command           `cmd:"" help:"Show, download and export released models."`
	Data        datacmd.Command            `cmd:"" help:"Manage the private data of the node on this machine."`
	Predict     predictcmd.Command         `cmd:"" help:"Run batch prediction on a file, or make one prediction."`
	Feedback    predictcmd.FeedbackCommand `cmd:"" help:"Report the true outcome of a prediction to the node."`
	Console     consolecmd.Command         `cmd:"" help:"Open the federation's web console."`
	Privacy     privacycmd.Command         `cmd:"" help:"Plan and check differential privacy."`
	Audit       auditcmd.Command           `cmd:"" help:"Read and verify the audit log."`
	Version     versionCommand             `cmd:"" help:"Print the version."`
	Completion  completionCommand          `cmd:"" help:"Print a script for shell completion."`
	Manual      manualCommand              `cmd:"" help:"Print the man page."`
}

// nodeCommand is `choir node`. A move is completed by choir join, so upcmd implements both sides.
type nodeCommand struct {
	nodecmd.Command
	Move upcmd.MoveCommand `cmd:"" help:"Move the node and its rows to another machine."`
}

// parserCommands returns the part of commandLine that is needed to parse args. This saves time,
// because building the parser for all commands takes longer than most commands take to run.
//
// If the first argument names a command, the result holds only that command. Otherwise it holds all
// commands. It also holds all commands for "completion" and "manual", which print the whole command
// tree.
func parserCommands(args []string) any {
	if len(args) == 0 || args[0] == "completion" || args[0] == "manual" {
		return &commandLine{}
	}
	for field := range reflect.TypeFor[commandLine]().Fields() {
		if strings.ToLower(field.Name) == args[0] {
			return reflect.New(reflect.StructOf([]reflect.StructField{field})).Interface()
		}
	}
	return &commandLine{}
}
