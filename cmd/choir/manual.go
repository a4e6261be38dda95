package main

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"choir.example/cmd/choir/internal/cli"
	"github.com/alecthomas/kong"
)

// manualCommand implements `choir manual`, which generates the man page for the release packages.
type manualCommand struct{}

// Help returns the detailed text for --help.
func (manualCommand) Help() string {
	return `Prints a man page that contains the help of every command.

Example: choir manual > ~/.local/share/man/man1/choir.1`
}

// Run prints the man page.
func (manualCommand) Run(k *kong.Kong, t *cli.Terminal) error {
	page := &roff{}
	page.line(`.TH CHOIR 1 "" "choir %s" "User Commands"`, escapeRoff(version))
	page.line(".SH NAME\nchoir \\- federated learning for fleets of edge nodes")
	page.line(".SH SYNOPSIS\n.B choir\n.I COMMAND\n.RI [ FLAGS ]")
	page.line(".SH DESCRIPTION\n%s\nRun any command with \\-\\-help for details.",
		escapeRoff(k.Model.Help))
	page.line(".SH COMMANDS")
	for _, leaf := range k.Model.Leaves(true) {
		page.command(leaf)
	}
	page.line(".SH EXIT STATUS\n0: success. 1: failure. 2: usage error.")
	_, err := io.WriteString(t.Out, page.String())
	return err
}

// roff builds a man page in the roff format.
type roff struct{ strings.Builder }

func (p *roff) line(format string, args ...any) { fmt.Fprintf(p, format+"\n", args...) }

func (p *roff) command(n *kong.Node) {
	name := n.FullPath()
	if n.Parent != nil && n.Parent.DefaultCmd == n {
		name = n.Parent.FullPath()
	}
	for _, arg := range n.Positional {
		name += " " + arg.Summary()
	}
	p.line(".SS %s\n%s", escapeRoff(name), escapeRoff(n.Help))
	for text := range strings.SplitSeq(n.Detail, "\n\n") {
		p.paragraph(text)
	}
	for _, arg := range n.Positional {
		p.item(arg.Summary(), arg.Help)
	}
	headings, flags := flagsByHeading(n)
	for _, heading := range headings {
		p.paragraph(heading)
		for _, flag := range flags[heading] {
			p.item(flag.String(), flag.Help)
		}
	}
}

// flagsByHeading groups a command's visible flags as --help does. The first heading is empty, and
// has the flags without a group.
func flagsByHeading(n *kong.Node) (headings []string, flags map[string][]*kong.Flag) {
	headings, flags = []string{""}, map[string][]*kong.Flag{}
	for _, flag := range n.Flags {
		if flag.Hidden || flag.Name == "help" {
			continue
		}
		heading := flag.Tag.Group
		if !slices.Contains(headings, heading) {
			headings = append(headings, heading)
		}
		flags[heading] = append(flags[heading], flag)
	}
	return headings, flags
}

// paragraph writes a paragraph. Tables and examples keep their line breaks; man reflows other text.
func (p *roff) paragraph(text string) {
	switch {
	case text == "":
	case strings.HasPrefix(text, "Example: "), strings.Contains(text, "\n "), text[0] == ' ':
		p.line(".PP\n.nf\n%s\n.fi", escapeRoff(text))
	default:
		p.line(".PP\n%s", escapeRoff(text))
	}
}

func (p *roff) item(name, help string) {
	if help != "" {
		p.line(".TP\n.B %s\n%s", escapeRoff(name), escapeRoff(help))
	}
}

// escapeRoff escapes roff's special characters.
func escapeRoff(text string) string {
	text = strings.NewReplacer(`\`, `\e`, "-", `\-`).Replace(text)
	lines := strings.Split(text, "\n")
	for i, line := range lines {
		if strings.HasPrefix(line, ".") || strings.HasPrefix(line, "'") {
			lines[i] = `\&` + line
		}
	}
	return strings.Join(lines, "\n")
}
