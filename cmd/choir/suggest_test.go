package main

import (
	"strings"
	"testing"
)

func TestMisplacedCommands(t *testing.T) {
	const dataImport = "\nhint: did you mean choir data import?\n"
	for typed, want := range map[string]string{
		"import rows.csv": "choir: error: choir import is not a command" + dataImport,
		"help import":     dataImport,
		"replay --help":   "did you mean choir simulate replay?",
		"erase --owner 7": "one of these?\n  choir data erase\n  choir privacy erase\n",
		"model import":    dataImport + "hint: choir model --help lists the subcommands\n",
		"node import -h":  "choir node import is not a command" + dataImport,
		"model predict":   "did you mean choir predict?",

		// A typing error and a surplus argument keep the parser's message.
		"data imprt":       `did you mean "import"?`,
		"data list import": "unexpected argument import\nhint: choir data list --help",
	} {
		out, errs, code := choir(t, strings.Fields(typed)...)
		if code != exitUsage || out != "" || !strings.Contains(errs, want) {
			t.Errorf("choir %s: exit code %d: %s%s\nwant %s", typed, code, out, errs, want)
		}
	}
}
