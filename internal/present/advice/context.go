package advice

import (
	"slices"
	"strings"
)

// Context describes how the reader reaches the federation or a node. Empty fields add no flags.
type Context struct {
	// Role is the role of the reader's credential, such as "officer". A command for another role
	// gets a placeholder instead of Dir.
	Role string
	Dir  string // the value of --context
	// Config and Node are the values of --config and --node. Like Dir, they apply to the commands
	// that act on a node only if Role is empty, which means that the reader owns the node.
	Config, Node string
}

// runner says who can run a command.
type runner string

const (
	operator runner = "operator"
	officer  runner = "officer"
	anyRole  runner = "reader"
	owner    runner = "owner"    // on the machine of a node
	newcomer runner = "newcomer" // on a machine that has no context yet
)

func (c Command) runner() runner {
	isAny := func(names ...string) bool { return slices.ContainsFunc(names, c.startsWith) }
	switch {
	case isAny("join", "up", "node --join-file"):
		return newcomer
	case isAny("data", "node"):
		return owner
	case isAny("job approve", "privacy erase", "privacy close"):
		return officer
	case isAny("audit", "credential", "job show", "job watch", "model show", "privacy erasures"):
		return anyRole
	}
	return operator
}

// flags returns the flags that a runner's commands need in the context.
func (c Context) flags(r runner) (words Command) {
	add := func(flag, value string) {
		if value != "" {
			words = append(words, Word{Text: flag}, Word{Text: quote(value)})
		}
	}
	switch {
	case r == owner && c.Role == "":
		add("--context", c.Dir)
		add("--config", c.Config)
		add("--node", c.Node)
	case r == owner, r == newcomer, c.Role == "": // the command runs on another machine
	case r == anyRole, string(r) == c.Role:
		add("--context", c.Dir)
	default:
		words = Command{{Text: "--context"},
			{Text: strings.ToUpper(string(r)) + "_CONTEXT", Placeholder: true}}
	}
	return words
}
