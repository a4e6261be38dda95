package main

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/alecthomas/kong"
)

// expandAliases rewrites alternative spellings of a command line:
//
//   - An empty command line becomes "--help".
//   - "help COMMAND" becomes "COMMAND --help".
//   - "--version" becomes "version".
func expandAliases(args []string) []string {
	switch {
	case len(args) == 0:
		return []string{"--help"}
	case args[0] == "help":
		return append(slices.DeleteFunc(slices.Clone(args), func(a string) bool { return a == "help" }),
			"--help")
	case args[0] == "--version":
		return append([]string{"version"}, args[1:]...)
	}
	return args
}

// printHelp prints the help of a command. If the command has a default subcommand, as choir node
// does, it prints the help of the default subcommand and lists the other subcommands.
func printHelp(options kong.HelpOptions, ctx *kong.Context) error {
	n := ctx.Selected()
	switch {
	case n == nil:
		return printOverview(ctx.Stdout, ctx.Model.Node)
	case n.DefaultCmd == nil:
		return kong.DefaultHelpPrinter(options, ctx)
	}
	run, err := kong.Trace(ctx.Kong, strings.Fields(n.DefaultCmd.Path()))
	if err != nil {
		return err
	}
	if err := kong.DefaultHelpPrinter(options, run); err != nil {
		return err
	}
	fmt.Fprintln(ctx.Stdout, "\nCommands:")
	list := tabwriter.NewWriter(ctx.Stdout, 0, 0, 2, ' ', 0)
	for _, below := range n.Children {
		if below != n.DefaultCmd {
			fmt.Fprintf(list, "  %s\t%s\n", below.Path(), below.Help)
		}
	}
	return list.Flush()
}

// helpSection is a heading of choir --help, with the commands under it.
type helpSection struct {
	title    string
	commands []string
}

// helpSections returns the sections of choir --help. They list each command of commandLine once,
// plus the frequently used subcommand "data import".
func helpSections() []helpSection {
	return []helpSection{
		{"Everyday use", []string{"try", "up", "predict", "data import", "status", "console"}},
		{"Deployment", []string{"init", "invite", "join", "node", "coordinator", "cluster", "token",
			"credential"}},
		{"Data and models", []string{"data", "job", "model", "feedback", "query"}},
		{"Privacy", []string{"privacy", "audit"}},
		{"Research", []string{"demo", "simulate", "train"}},
		{"Other", []string{"version", "completion", "manual"}},
	}
}

// printOverview prints choir --help, with one line for each command or command group.
func printOverview(w io.Writer, root *kong.Node) error {
	summaries := map[string]string{}
	for _, n := range slices.Concat(root.Children, root.Leaves(true)) {
		summaries[n.Path()] = n.Help
	}
	var text strings.Builder
	fmt.Fprintf(&text, "Usage: choir COMMAND\n\n%s\n", root.Help)
	for _, s := range helpSections() {
		fmt.Fprintf(&text, "\n%s:\n", s.title)
		for _, command := range s.commands {
			fmt.Fprintf(&text, "  %-12s %s\n", command, summaries[command])
		}
	}
	text.WriteString("\nRun choir help COMMAND for details and subcommands. To get started:\n  " +
		"choir try north.csv south.csv --label returned --out chain\n  choir up chain\n")
	_, err := io.WriteString(w, text.String())
	return err
}

// usageHint returns a hint that names the --help command to run after a parse error.
func usageHint(err error) string {
	var refused *kong.ParseError
	if !errors.As(err, &refused) || refused.Context.Selected() == nil {
		return "run choir --help to list the commands"
	}
	n := refused.Context.Selected()
	if n.Parent.DefaultCmd == n {
		n = n.Parent
	}
	if len(n.Children) > 0 {
		return n.FullPath() + " --help lists the subcommands"
	}
	return n.FullPath() + " --help describes the flags and shows an example"
}
