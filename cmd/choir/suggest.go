package main

import (
	"errors"
	"strings"

	"github.com/alecthomas/kong"

	"choir.example/internal/usererr"
)

// misplacedCommand returns a usage error if parsing failed at the name of a command that exists
// elsewhere, as in `choir import` or `choir node import`. For other parse errors it returns nil.
func misplacedCommand(args []string, parseErr error) error {
	refused, ok := errors.AsType[*kong.ParseError](parseErr)
	if !ok || refused.Context == nil {
		return nil
	}
	group, word := unknownSubcommand(refused.Context.Model.Node, args)
	if group == nil {
		return nil
	}
	// The parser that failed may know only one group; see parserCommands.
	all, err := kong.New(&commandLine{}, kong.Name("choir"), durationMapper())
	if err != nil {
		return err
	}
	found := commandsNamed(all.Model.Node, word)
	if len(found) == 0 {
		return nil
	}
	hint := "did you mean " + found[0] + "?"
	if len(found) > 1 {
		hint = "did you mean one of these?\n  " + strings.Join(found, "\n  ")
	}
	if group.Parent != nil {
		hint += "\nhint: " + usageHint(parseErr)
	}
	return usererr.Usage(group.FullPath()+" "+word+" is not a command", hint)
}

// unknownSubcommand follows args down from n. It returns the first word that is not a subcommand,
// and the group that lacks it. The group is nil if args name a command or a group.
func unknownSubcommand(n *kong.Node, args []string) (group *kong.Node, word string) {
	if len(args) == 0 || len(n.Children) == 0 {
		return nil, ""
	}
	for _, child := range n.Children {
		if child.Name == args[0] {
			return unknownSubcommand(child, args[1:])
		}
	}
	return n, args[0]
}

// commandsNamed returns the full paths of the visible commands and groups below n with this name.
func commandsNamed(n *kong.Node, name string) (paths []string) {
	for _, child := range n.Children {
		if child.Hidden {
			continue
		}
		if child.Name == name {
			paths = append(paths, child.FullPath())
		}
		paths = append(paths, commandsNamed(child, name)...)
	}
	return paths
}
