package repocheck

import (
	"bytes"
	"cmp"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// The single file is a copy rather than a symbolic link, because a link is just a line of text in a
// raw download or in a clone on Windows.
func TestSingleFileIsThePackagesSource(t *testing.T) {
	const source, single = "python/choir/__init__.py", "examples/trainer/choir.py"
	if !bytes.Equal(regularFile(t, source), regularFile(t, single)) {
		t.Errorf("%s is stale: edit only %s, then run cp %[2]s %[1]s", single, source)
	}
}

func TestDocsStateThePinnedVersions(t *testing.T) {
	onPyPI := map[string]string{"pytorch": "torch", "flower": "flwr", "xgboost": "xgboost-cpu"}
	_, section, _ := strings.Cut(string(regularFile(t, "docs/how-to/trainer.md")),
		"### Tested versions\n")
	section, _, _ = strings.Cut(section, "\n#")
	var stated, pinned []string
	for _, m := range regexp.MustCompile(`([\w-]+)\s(\d+\.\d+)`).FindAllStringSubmatch(section, -1) {
		name := strings.ToLower(m[1])
		stated = append(stated, cmp.Or(onPyPI[name], name)+" "+m[2])
	}
	// Packages that are pinned only for the tests' own scripts.
	unstated := []string{"pandas", "onnxscript", "onnxmltools", "torchvision",
		"Flask", "flask-cors", "alembic", "aiohttp", "numpy"} // and for MLflow's server
	pin := regexp.MustCompile(`(?m)^([\w-]+)(?:\[.*\])?==(\d+\.\d+)`)
	requirements := string(regularFile(t, ".ci/requirements.txt"))
	for environment := range strings.SplitSeq(requirements, "\n## ") {
		main, _, _ := strings.Cut(environment, "\n# dependencies")
		for _, m := range pin.FindAllStringSubmatch(main, -1) {
			if !slices.Contains(unstated, m[1]) {
				pinned = append(pinned, m[1]+" "+m[2])
			}
		}
	}
	slices.Sort(stated)
	slices.Sort(pinned)
	if len(stated) == 0 || !slices.Equal(stated, pinned) {
		t.Errorf("docs/how-to/trainer.md states\n%q, and the pins are\n%q", stated, pinned)
	}
}
