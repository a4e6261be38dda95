package main

import (
	"testing"

	"github.com/alecthomas/kong"
)

// The parser is built with only the command that the arguments name. It is built with all commands
// for help, for suggestions, and for commands that print the whole command tree.
func TestParserGetsOnlyTheNamedCommand(t *testing.T) {
	top := func(args ...string) []*kong.Node {
		parser, err := kong.New(parserCommands(args), durationMapper())
		if err != nil {
			t.Fatal(err)
		}
		return parser.Model.Children
	}
	all := top()
	for _, first := range []string{"--help", "jobs", "Job", "completion", "manual"} {
		if got := top(first); len(got) != len(all) {
			t.Errorf("choir %s: %d commands, want all %d", first, len(got), len(all))
		}
	}
	for _, want := range all {
		if want.Name == "completion" || want.Name == "manual" {
			continue
		}
		got := top(want.Name, "--help")
		if len(got) != 1 || got[0].Name != want.Name || got[0].Help != want.Help ||
			len(got[0].Leaves(false)) != len(want.Leaves(false)) {
			t.Errorf("choir %s: the parser does not get exactly that command", want.Name)
		}
	}
}
