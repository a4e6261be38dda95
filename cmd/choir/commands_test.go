package main

import (
	"fmt"
	"strings"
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

func TestFlagsWithinAListOfArguments(t *testing.T) {
	for line, want := range map[string]string{
		"predict m a=1 -o json b=2":                      "[a=1 b=2]",
		"predict m a=1 --shared b=2 c=3 -k5 d=4 -o json": "[a=1 b=2 c=3 d=4]",
		"simulate list a --output=json b":                "[a b]",
		"predict m a=1 --shared --bogus b=2":             "unknown flag --bogus",
		"predict m a=1 --shared b=2 -k x":                "--items",
		"demo risk --masked delivery":                    "unexpected argument delivery",
	} {
		args := strings.Fields(line)
		parser, err := kong.New(parserCommands(args), durationMapper())
		if err != nil {
			t.Fatal(err)
		}
		k, err := parse(parser, args)
		got := fmt.Sprint(err)
		if err == nil {
			all := k.Selected().Positional
			got = fmt.Sprint(all[len(all)-1].Target)
		}
		if !strings.Contains(got, want) {
			t.Errorf("choir %s: %s, want %s", line, got, want)
		}
	}
}
