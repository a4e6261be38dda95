package predictcmd

import (
	"fmt"
	"strings"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/internal/usererr"
)

// itemLabel names a recommender's label and its history input. Users who want related items tend to
// pass the first instead of the second. It is zero for other models.
type itemLabel struct{ name, history string }

// hint returns advice if the KEY=VALUE arguments have the label but no history, and otherwise "".
func (l itemLabel) hint(values []string) (hint string) {
	for _, text := range values {
		switch key, item, _ := strings.Cut(text, "="); key {
		case l.history:
			return ""
		case l.name:
			hint = "for the items that go with it, pass " + cli.ShellQuote(l.history) + "=" +
				cli.ShellQuote(item)
		}
	}
	return hint
}

// check returns an error if the label is the only argument.
func (l itemLabel) check(values []string) error {
	if hint := l.hint(values); hint != "" && len(values) == 1 {
		return usererr.Usage(l.name+" is the label, not an input", hint)
	}
	return nil
}

func (l itemLabel) warn(t *cli.Terminal, values []string) {
	if hint := l.hint(values); hint != "" {
		fmt.Fprintf(t.Err, "choir: warning: %s is the label and was ignored; %s\n", l.name, hint)
	}
}
