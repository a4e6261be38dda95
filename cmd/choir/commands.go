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

// commandLine lists the commands. Each group has a package in internal/commands, with a file for
// each of its commands.
type commandLine struct {
	Demo        democmd.Command            `cmd:"" help:"Run a whole federation on this machine."`
	Try         trycmd.Command             `cmd:"" help:"Find out whether joining pays for your shops' files."`
	Up          upcmd.Command              `cmd:"" help:"Run the federation of a folder that choir try has written."`
	Invite      upcmd.InviteCommand        `cmd:"" help:"Write the file with which another machine joins."`
	Join        upcmd.JoinCommand          `cmd:"" help:"Enrol this machine with an invitation, and run its node."`
	Status      statuscmd.Command          `cmd:"" help:"Show how the models do, and what needs a person."`
	Coordinator coordinatorcmd.Command     `cmd:"" help:"Run a coordinator."`
	Node        nodecmd.Command            `cmd:"" help:"Run an edge node, or show its status."`
	Token       tokencmd.Command           `cmd:"" help:"Manage tokens that admit nodes and coordinators."`
	Credential  credentialcmd.Command      `cmd:"" help:"Manage credentials of operators, officers and auditors."`
	Cluster     clustercmd.Command         `cmd:"" help:"Manage coordinators and nodes."`
	Job         jobcmd.Command             `cmd:"" help:"Submit training jobs and follow them."`
	Query       querycmd.Command           `cmd:"" help:"Ask for counts, sums, means and quantiles of the nodes' rows."`
	Train       traincmd.Command           `cmd:"" help:"Train a model in one place, without a federation."`
	Simulate    simulatecmd.Command        `cmd:"" help:"Run experiments with simulated federations."`
	Model       modelcmd.Command           `cmd:"" help:"Show, fetch and export released models."`
	Data        datacmd.Command            `cmd:"" help:"Manage the private data of the node on this machine."`
	Predict     predictcmd.Command         `cmd:"" help:"Score a file, or ask for one prediction."`
	Feedback    predictcmd.FeedbackCommand `cmd:"" help:"Tell the node the true outcome of a prediction."`
	Console     consolecmd.Command         `cmd:"" help:"Show the cluster in a browser."`
	Privacy     privacycmd.Command         `cmd:"" help:"Plan and check differential privacy."`
	Audit       auditcmd.Command           `cmd:"" help:"Read and verify the audit log."`
	Version     versionCommand             `cmd:"" help:"Print the version."`
	Completion  completionCommand          `cmd:"" help:"Print a script for shell completion."`
	Manual      manualCommand              `cmd:"" help:"Print the manual page, for man."`
}

// parserCommands returns the part of commandLine that the parser needs for the arguments: the
// command that the first one names, or else all. Building the parser for all commands takes longer
// than most commands run. completion and manual get all, because they print the whole tree.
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
