package main

import (
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"choir.example/internal/testutil/tier"

	"github.com/alecthomas/kong"
)

// commands returns all runnable commands of choir.
func commands(t *testing.T) []*kong.Node {
	t.Helper()
	parser, err := kong.New(&commandLine{}, kong.Name("choir"), durationMapper())
	if err != nil {
		t.Fatal(err)
	}
	return parser.Model.Leaves(false)
}

// Every command's help has an example that starts with the command's name and that the parser
// accepts.
func TestEveryCommandHasAnExample(t *testing.T) {
	for _, leaf := range commands(t) {
		words := strings.Fields(leaf.FullPath())[1:]
		var short []string
		for _, w := range words {
			if w != "run" {
				short = append(short, w)
			}
		}
		out, _, code := choir(t, append(words, "--help")...)
		_, example, found := strings.Cut(out, "Example: ")
		example, _, _ = strings.Cut(strings.Join(strings.Fields(example), " "), " Flags:")
		example, _, _ = strings.Cut(example, " Arguments:")
		if code != exitOK || !found || !strings.HasPrefix(example, "choir "+strings.Join(short, " ")) {
			t.Errorf("choir %s --help: exit code %d, example %q", strings.Join(words, " "), code, example)
			continue
		}
		example, _, _ = strings.Cut(example, " > ")
		if strings.ContainsAny(example, "$;|") {
			continue // this example needs a shell
		}
		args := strings.Fields(example)[1:]
		parser, err := kong.New(parserCommands(args), kong.Name("choir"), durationMapper())
		if err != nil {
			t.Fatal(err)
		}
		if _, err := parser.Parse(args); err != nil {
			t.Errorf("the example %q is not understood: %v", example, err)
		}
	}
}

// choir --help has a short line for each command or group, and nothing else.
func TestHelpFitsAScreen(t *testing.T) {
	parser, err := kong.New(&commandLine{}, durationMapper())
	if err != nil {
		t.Fatal(err)
	}
	out, _, _ := choir(t, "--help")
	for _, n := range parser.Model.Children {
		if strings.Count(out, fmt.Sprintf("\n  %-12s %s\n", n.Name, n.Help)) != 1 {
			t.Errorf("%s does not have one line", n.Name)
		}
	}
	for line := range strings.SplitSeq(out, "\n") {
		if len(line) > 80 || strings.HasSuffix(line, " ") {
			t.Errorf("this line is too long, or names no command: %q", line)
		}
	}
	if lines := strings.Count(out, "\n"); lines > 50 {
		t.Errorf("%d lines:\n%s", lines, out)
	}
}

func TestLargeCommandsGroupTheirFlags(t *testing.T) {
	const maxFlags = 12
	for _, leaf := range commands(t) {
		_, groups := flagsByHeading(leaf)
		for heading, flags := range groups {
			if len(flags) > maxFlags {
				t.Errorf("%s has %d flags with group:%q; divide them into groups of at most %d",
					leaf.FullPath(), len(flags), heading, maxFlags)
			}
			if heading != "" && !strings.HasSuffix(heading, ":") {
				t.Errorf("%s: the heading %q lacks a colon", leaf.FullPath(), heading)
			}
		}
	}
}

func TestOtherWaysToAskForHelp(t *testing.T) {
	for typed, means := range map[string]string{
		"help": "--help", "-h": "--help", "help job": "job --help", "help help": "--help",
		"help data import": "data import --help", "help node": "node --help",
		"--version": "version", "--version -o json": "version -o json",
	} {
		want, _, _ := choir(t, strings.Fields(means)...)
		if got, errs, code := choir(t, strings.Fields(typed)...); got != want || code != exitOK {
			t.Errorf("choir %s: exit code %d: %s%s", typed, code, got, errs)
		}
	}
	for typed, hint := range map[string]string{
		"help sing": "run choir --help", "job": "choir job --help", "job sing": "choir job --help",
		"node --sing": "choir node --help", "data import": "choir data import --help",
	} {
		if _, errs, code := choir(t, strings.Fields(typed)...); code != exitUsage ||
			!strings.Contains(errs, "hint: "+hint) {
			t.Errorf("choir %s: exit code %d: %s", typed, code, errs)
		}
	}
}

// The help of a command with a default subcommand describes that subcommand. The help of a group
// lists its commands.
func TestHelpOfCommandGroups(t *testing.T) {
	for command, want := range map[string][]string{
		"coordinator": {"--bootstrap", "--join", "Example: choir coordinator --bootstrap",
			"coordinator reseal "},
		"node":       {"--join-file", "Example: choir node --join-file", "node status "},
		"credential": {"credential create ", "credential revoke "},
	} {
		out, errs, code := choir(t, command, "--help")
		if code != exitOK || errs != "" {
			t.Errorf("choir %s --help: exit code %d: %s", command, code, errs)
		}
		holds(t, "choir "+command+" --help", out, want)
	}
}

// Every command with output can print text and JSON. Exceptions are daemons, probes, completion and
// manual.
func TestEveryCommandHasTwoOutputs(t *testing.T) {
	silent := []string{"choir coordinator run", "choir node run", "choir coordinator ready",
		"choir node ready", "choir completion", "choir manual"}
	for _, leaf := range commands(t) {
		formats := "table,json"
		if leaf.FullPath() == "choir query" {
			formats += ",csv"
		}
		has := slices.ContainsFunc(leaf.Flags, func(f *kong.Flag) bool {
			return f.Name == "output" && f.Short == 'o' && f.Enum == formats && f.Default == "table"
		})
		if path := leaf.FullPath(); has == slices.Contains(silent, path) {
			t.Errorf("%s: has -o table|json: %t", path, has)
		}
	}
}

// The completion scripts have every command, and the shells accept them.
func TestCompletion(t *testing.T) {
	for _, shell := range []string{"bash", "zsh", "fish"} {
		out, errs, code := choir(t, "completion", shell)
		if code != exitOK || errs != "" {
			t.Fatalf("%s: exit code %d: %s", shell, code, errs)
		}
		for _, leaf := range commands(t) {
			if !strings.Contains(out, leaf.Name) {
				t.Errorf("%s: %s is not completed", shell, leaf.FullPath())
			}
		}
		t.Run(shell+" syntax", func(t *testing.T) {
			path, err := exec.LookPath(shell)
			if err != nil {
				tier.Unsupported(t, "%v", err)
			}
			check := exec.Command(path, "-n")
			check.Stdin = strings.NewReader(out)
			if said, err := check.CombinedOutput(); err != nil {
				t.Errorf("%s does not understand its script: %v\n%s", shell, err, said)
			}
		})
	}
	if _, errs, code := choir(t, "completion", "tcsh"); code != exitUsage ||
		!strings.Contains(errs, "bash") {
		t.Errorf("tcsh: exit code %d: %s", code, errs)
	}
}

// Bash completion offers commands first, then flags and enumerated values.
func TestCompletionInBash(t *testing.T) {
	tier.Programs.Require(t)
	bash, err := exec.LookPath("bash")
	if err != nil {
		t.Fatal(err)
	}
	script, _, _ := choir(t, "completion", "bash")
	for typed, want := range map[string]string{
		"choir clu":                       "cluster",
		"choir cluster a":                 "approve",
		"choir token create --exp":        "--expiry",
		"choir completion f":              "fish",
		"choir coordinator --boot":        "--bootstrap",
		"choir model pull purchase --var": "--variant",
	} {
		words := strings.Fields(typed)
		probe := script + "\nCOMP_WORDS=(" + typed + ")\nCOMP_CWORD=" + string(rune('0'+len(words)-1)) + "\n_choir\necho \"${COMPREPLY[@]}\"\n"
		out, err := exec.Command(bash, "-c", probe).CombinedOutput()
		if err != nil || strings.TrimSpace(string(out)) != want {
			t.Errorf("%q is completed to %q, want %q: %v", typed, out, want, err)
		}
	}
}
