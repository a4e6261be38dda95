//go:build linux

package live_test

import (
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"choir.example/internal/testutil/python"
	"choir.example/internal/testutil/tier"
)

// strategyTutorial is not in the list of tutorials, because it needs Python's libraries.
const strategyTutorial = "new-strategy"

var pythonBlock = regexp.MustCompile("(?ms)^```python\n(.*?)^```$")

// usePython returns shell commands that select the package and a Python with the given libraries.
func usePython(t *testing.T, libraries string) string {
	t.Helper()
	source, err := filepath.Abs("../python")
	if err != nil {
		t.Fatal(err)
	}
	return fmt.Sprintf("export PYTHONPATH='%s' PATH=\"$(dirname \"$(command -v '%s')\"):$PATH\"\n",
		source, python.With(t, libraries))
}

// followWithPython runs the sh and python blocks of a page, and checks the output that it quotes.
func (s *site) followWithPython(t *testing.T, page, libraries string) {
	t.Helper()
	s.followTextWithPython(t, read(t, "../docs/"+page+".md"), libraries)
}

func (s *site) followTextWithPython(t *testing.T, text, libraries string) {
	t.Helper()
	steps := stepsOf(t, pythonBlock.ReplaceAllString(text,
		"```sh\npython3 - <<'END'\n${1}END\n```"))
	blocks := []string{usePython(t, libraries)}
	for _, step := range steps {
		blocks = append(blocks, step.commands)
	}
	printed := endOfBlock.Split(s.typeIn(t, "page", blocks), -1)[1:]
	for i, step := range steps {
		if line := missingLine(step.quoted, printed[i], nil); line != "" {
			t.Errorf("the page quotes %q, but\n%sprints\n%s", line, step.commands, printed[i])
		}
	}
}

func TestStrategyTutorial(t *testing.T) {
	tier.Python.Require(t)
	s := newSite(t)
	s.followWithPython(t, "tutorials/"+strategyTutorial, "sklearn,pandas")
	for file, want := range map[string]string{
		"table.tex": `\pm`, "digits-accuracy.svg": "memory.py", "report.html": "scaffold",
		"rounds.csv": "server.fresh_share", "results.csv": "server.fresh_share",
	} {
		if !strings.Contains(read(t, s.path("paper", file)), want) {
			t.Errorf("%s lacks %q", file, want)
		}
	}
}

func TestNotebook(t *testing.T) {
	tier.Python.Require(t)
	s := newSite(t)
	s.followWithPython(t, "how-to/notebook", "pandas")
	write(t, s.path("notebook_test.py"), read(t, "testdata/notebook_test.py"))
	s.typeIn(t, "tests",
		[]string{usePython(t, "pandas"), "CHOIR=$(command -v choir) python3 notebook_test.py"})
}
