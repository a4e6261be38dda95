//go:build linux

package live_test

import (
	"errors"
	"math"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"choir.example/internal/testutil/tier"
)

// tutorials lists the pages in docs/tutorials. The pages of one entry run in the same shell,
// because each page continues the previous one.
var tutorials = []struct {
	pages []string
	// volatile matches quoted lines whose numbers depend strongly on the processor.
	volatile *regexp.Regexp
	// check verifies what the pages state but do not quote.
	check func(t *testing.T, s *site, output string)
}{
	{[]string{"quickstart", "privacy-officer"}, regexp.MustCompile(`^probability|^N-|counted`),
		checkQuickstartFederation},
	{[]string{"try"}, nil, checkTry},
	{[]string{"first-experiment"}, regexp.MustCompile(`rule=mean`), checkFirstExperiment},
}

// waitAsReader adds the waiting that a reader does between commands. It also runs choir up in the
// background instead of in a separate terminal.
var waitAsReader = strings.NewReplacer(
	"choir up chain\n", `touch up.log; choir up chain >> up.log 2>&1 &
until grep -q 'until you press Ctrl-C' up.log; do
  kill -0 $! || { cat up.log; exit 1; }; sleep .2
done
cat up.log
`,
	"cd chain && ", `cd chain
until choir node status --node north | grep 'serving a personal model'; do sleep .2; done > /dev/null
`,
	"choir job continue returned\n", `choir job continue returned
until choir job show returned | grep 'validates on the most recent rows' &&
  choir job list | grep resting; do sleep .2; done > /dev/null
`)

// The commands of each tutorial succeed, and print the output that the page quotes below them.
func TestTutorials(t *testing.T) {
	tier.Programs.Require(t)
	for _, tutorial := range tutorials {
		t.Run(strings.Join(tutorial.pages, "+"), func(t *testing.T) {
			var steps []pageStep
			for _, page := range tutorial.pages {
				steps = append(steps, stepsOf(t, read(t, "../docs/tutorials/"+page+".md"))...)
			}
			var blocks []string
			for _, step := range steps {
				blocks = append(blocks, waitAsReader.Replace(step.commands))
			}
			s := newSite(t)
			// Reports without --out go to TMPDIR.
			blocks[0] = "export TMPDIR='" + t.TempDir() + "'\n" + blocks[0]
			output := s.typeIn(t, "tutorial", blocks)
			printed := endOfBlock.Split(output, -1)
			for i, step := range steps {
				if line := missingLine(step.quoted, printed[i], tutorial.volatile); line != "" {
					t.Errorf("the page quotes %q, but\n%sprints\n%s", line, step.commands, printed[i])
				}
			}
			tutorial.check(t, s, output)
		})
	}
}

func TestEveryTutorialIsRun(t *testing.T) {
	files, err := filepath.Glob("../docs/tutorials/*.md")
	if err != nil || len(files) == 0 {
		t.Fatalf("found no tutorials: %v", err)
	}
	covered := []string{strategyTutorial}
	for _, tutorial := range tutorials {
		covered = append(covered, tutorial.pages...)
	}
	for _, file := range files {
		if !slices.Contains(covered, strings.TrimSuffix(filepath.Base(file), ".md")) {
			t.Errorf("no test runs %s; add it to the list of tutorials", file)
		}
		quotesOutput := func(s pageStep) bool { return s.quoted != "" }
		if !slices.ContainsFunc(stepsOf(t, read(t, file)), quotesOutput) {
			t.Errorf("%s quotes no output to check", file)
		}
	}
}

// The choir commands in the README's quickstart are tested as part of the quickstart tutorial.
func TestReadmeQuickstartIsInTutorial(t *testing.T) {
	_, section, _ := strings.Cut(read(t, "../README.md"), "\n## Quickstart\n")
	section, _, _ = strings.Cut(section, "\n## ")
	tutorial := strings.Split(strings.Join(commandsOf(t, "tutorials/quickstart"), ""), "\n")
	for _, step := range stepsOf(t, section) {
		for line := range strings.Lines(step.commands) {
			command, _, _ := strings.Cut(line, "#")
			command = strings.TrimRight(command, " &\n")
			if !strings.Contains(command, "go install") && !slices.Contains(tutorial, command) {
				t.Errorf("the quickstart tutorial lacks the README's command %q", command)
			}
		}
	}
}

func checkQuickstartFederation(t *testing.T, s *site, output string) {
	for want, times := range map[string]int{"50 rows added, 0 replaced, 300 unchanged": 3,
		"3 of 3\n": 1, "what left this machine": 3} {
		if got := strings.Count(output, want); got < times {
			t.Errorf("the tutorials print %q %d times, want %d", want, got, times)
		}
	}
	scored := strings.Split(read(t, s.path("orders", "chain", "scored.csv")), "\n")
	open := strings.Split(read(t, s.path("orders", "open-orders.csv")), "\n")
	if len(scored) != len(open) {
		t.Fatalf("%d lines are scored, of %d", len(scored), len(open))
	}
	for i := 1; i < len(open)-1; i++ {
		if !strings.HasPrefix(scored[i], open[i]+",0.") {
			t.Errorf("%q is scored as %q", open[i], scored[i])
		}
	}
	report := read(t, s.path("orders", "chain", "privacy-report.html"))
	if !strings.Contains(report, "ticket 88") || strings.Contains(report, "C004") {
		t.Errorf("the report must list the erasure order without the customer's id:\n%s", report)
	}
	shown := s.choir("data", "show", "--owner", "C004",
		"--config", s.path("orders", "chain", "nodes", "north.yaml"))
	if !strings.Contains(shown, "holds 0 rows of this customer") {
		t.Errorf("after the erasure: %s", shown)
	}
	if _, err := os.Stat(s.path(".config", "choir")); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the tutorials leave a context in the home directory: %v", err)
	}
}

func checkTry(t *testing.T, s *site, _ string) {
	for dir, want := range map[string]bool{"visits": true, "corrected": false} {
		if got := strings.Contains(read(t, s.path(dir, "schema.yaml")), "name: seconds"); got != want {
			t.Errorf("%s/schema.yaml has the column seconds: %v, want %v", dir, got, want)
		}
	}
}

// pageStep is a block of commands on a page, with the output that the page quotes for it.
type pageStep struct{ commands, quoted string }

var fencedBlock = regexp.MustCompile("(?ms)^```(\\w*)\n(.*?)^```$")

// stepsOf returns the steps of a page. A code block without a language is the output of the
// preceding sh block.
func stepsOf(t *testing.T, page string) (steps []pageStep) {
	t.Helper()
	for _, m := range fencedBlock.FindAllStringSubmatch(page, -1) {
		switch language, text := m[1], m[2]; {
		case language == "sh":
			steps = append(steps, pageStep{commands: text})
		case language == "" && len(steps) == 0:
			t.Fatalf("the page quotes output before its first command:\n%s", text)
		case language == "":
			steps[len(steps)-1].quoted += text
		}
	}
	if len(steps) == 0 {
		t.Fatal("the page has no commands")
	}
	return steps
}

// metricTolerance is the maximum difference between a quoted metric and a printed one. Training
// results differ slightly between processors.
const metricTolerance = 0.02

var (
	// perRunValue matches timestamps, addresses, ids and digests.
	perRunValue  = regexp.MustCompile(`\d{4}-\d\d-\d\dT[\d:]+Z|127\.0\.0\.1:\d+|\b[0-9a-f]{8,}\b`)
	quotedNumber = regexp.MustCompile(`\d+(?:\\\.\d+)?`) // after regexp.QuoteMeta
	quotedMetric = regexp.MustCompile(`\b0\\\.\d{3}`)    // after regexp.QuoteMeta
)

// missingLine returns the first quoted line that was not printed, or "" if all quoted lines were
// printed in order. volatile may be nil.
func missingLine(quoted, printed string, volatile *regexp.Regexp) string {
	rest := strings.Split(printed, "\n")
	for line := range strings.SplitSeq(quoted, "\n") {
		if strings.Trim(line, " …") == "" {
			continue
		}
		anyNumbers := volatile != nil && volatile.MatchString(line)
		i := slices.IndexFunc(rest, func(got string) bool { return sameLine(line, got, anyNumbers) })
		if i < 0 {
			return line
		}
		rest = rest[i+1:]
	}
	return ""
}

// sameLine compares a quoted line with a printed line. It ignores spacing and values that change in
// every run, and "…" matches any text. On a line with metrics, the metrics must agree within
// metricTolerance, and other numbers, such as counts of rounds, may differ.
func sameLine(quoted, printed string, anyNumbers bool) bool {
	normalise := func(line string) string {
		return strings.Join(strings.Fields(perRunValue.ReplaceAllString(line, "VALUE")), " ")
	}
	pattern := strings.ReplaceAll(regexp.QuoteMeta(normalise(quoted)), "…", ".*")
	var metrics []string
	if anyNumbers || quotedMetric.MatchString(pattern) {
		pattern = quotedNumber.ReplaceAllStringFunc(pattern, func(number string) string {
			if anyNumbers || !quotedMetric.MatchString(number) {
				return `(?:[\d.]|VALUE)+` // a long fraction is normalised like a digest
			}
			metrics = append(metrics, strings.ReplaceAll(number, `\`, ""))
			return `(\d\.\d+)`
		})
	}
	m := regexp.MustCompile("^" + pattern + "$").FindStringSubmatch(normalise(printed))
	if m == nil {
		return false
	}
	for i, metric := range metrics {
		want, _ := strconv.ParseFloat(metric, 64) // both texts matched a pattern for numbers
		got, _ := strconv.ParseFloat(m[i+1], 64)
		if math.Abs(got-want) > metricTolerance {
			return false
		}
	}
	return true
}

func TestMissingLineFindsStaleOutput(t *testing.T) {
	const printed = "import 9ddd8741: 50 rows added\nprogress\ntrees   0.821  61\n"
	for quoted, want := range map[string]string{
		"import 1fd477d0: 50 rows added\n…\ntrees 0.825 58": "",
		"import …":                       "",
		"import 1fd477d0: 51 rows added": "import 1fd477d0: 51 rows added",
		"import 1fd477d0: 50 rows":       "import 1fd477d0: 50 rows",
		"trees 0.900 61":                 "trees 0.900 61",
		"forest 0.821 61":                "forest 0.821 61",
		"trees 0.821 61\nprogress":       "progress",
	} {
		if got := missingLine(quoted, printed, nil); got != want {
			t.Errorf("missingLine(%q) = %q, want %q", quoted, got, want)
		}
	}
}
