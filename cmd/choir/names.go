package main

import (
	"path/filepath"
	"slices"
	"strings"

	"github.com/alecthomas/kong"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/internal/present/names"
)

// resolveNames converts the names that users type, which may be in any script, to choir's internal
// ASCII identifiers. It applies to all flags and arguments that have the struct tag "identifier".
// With identifier:"or-file", it skips values that look like paths.
func resolveNames(k *kong.Context) {
	values := slices.Clone(k.Selected().Positional)
	for _, flag := range k.Flags() {
		values = append(values, flag.Value)
	}
	for _, v := range values {
		if !v.Tag.Has("identifier") {
			continue
		}
		switch target := v.Target.Addr().Interface().(type) {
		case *string:
			if v.Tag.Get("identifier") != "or-file" ||
				!strings.ContainsAny(*target, "./"+string(filepath.Separator)) {
				*target = names.ResolveRelease(*target)
			}
		case *[]string:
			for i, text := range *target {
				(*target)[i] = names.ResolveRelease(text)
			}
		}
	}
}

// showingNames returns a terminal that replaces internal identifiers with the display names that
// users chose. It does not change logs, JSON, or the standard output of commands that can print
// data or files.
func showingNames(k *kong.Context, t *cli.Terminal) *cli.Terminal {
	command := k.Command() + " "
	isAny := func(prefixes ...string) bool {
		return slices.ContainsFunc(prefixes,
			func(prefix string) bool { return strings.HasPrefix(command, prefix+" ") })
	}
	if isAny("coordinator", "node run", "demo", "simulate") {
		return t
	}
	shown := *t
	shown.Err = cli.ShowNames(t.Err)
	forPrograms := slices.ContainsFunc(k.Flags(),
		func(f *kong.Flag) bool { return f.Name == "output" && f.Target.String() != "table" })
	if !forPrograms && isAny("try", "up", "invite", "join", "status", "node", "cluster", "job",
		"model", "feedback", "privacy", "audit", "token show", "data import",
		"data list", "data drop", "data delete", "data erase", "data lift", "data expire",
		"data complete", "data confirm", "data repair", "data backup", "data restore") {
		shown.Out = cli.ShowNames(t.Out)
	}
	return &shown
}
