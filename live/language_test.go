//go:build linux

package live_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"choir.example/internal/testutil/tier"
)

const guideBase = "HuggingFaceTB/SmolLM2-135M-Instruct"

// followLanguageGuide runs the guide on the first rows of each shop, and then compares the node with
// peft, and simulates the job. `setUp` runs first, and `base` replaces the guide's base model.
func followLanguageGuide(t *testing.T, setUp, base string, rows int) {
	root, err := filepath.Abs("..")
	if err != nil {
		t.Fatal(err)
	}
	s := newSite(t)
	// Trainers run at a low priority, so beside other tests they take ten times as long to start.
	s.patience = 45 * time.Minute
	page := strings.ReplaceAll(read(t, "../docs/how-to/language-models.md"), guideBase, base)
	// The test knows the validation rows only if it chooses them.
	const imports = "replies.yaml shop$n.csv"
	if !strings.Contains(page, imports) {
		t.Fatal("the guide's import has changed")
	}
	page = strings.Replace(page, imports, "replies.yaml --part train shop$n.csv; "+
		"choir data import --config n$n.yaml --part validation validation$n.csv", 1)
	before := fmt.Sprintf(`root=%q
%s
for n in 1 2 3; do
  head -n %d "$root/examples/replies/shop$n.csv" > shop$n.csv
  sed -n "1p;$((20*n-18)),$((20*n+1))p" "$root/examples/replies/test.csv" > validation$n.csv
done`, root, setUp, rows+1)
	const after = `choir model show replies -o json > release.json
python3 "$root/live/testdata/test_replies.py" $BASE http://127.0.0.1:8080/v1
cat > experiment.yaml <<END
trainer: {command: [python3, -m, choir.language, $BASE]}
architecture: {name: external, model: start.safetensors}
data: {path: shop1.csv, test: validation1.csv, schema: replies.yaml}
partition: {nodes: 2}
local: {steps: 2}
rounds: 1
END
choir simulate run experiment.yaml --workers 1 -o json | python3 -c 'import json, sys
result = json.load(sys.stdin)
assert result["final"]["loss"] < result["baseline_loss"], result'`
	s.followTextWithPython(t, "```sh\n"+before+"\n```\n"+page+"```sh\n"+after+"\n```\n",
		"torch,peft,openai")
	if info, err := os.Stat(s.path("start.safetensors")); err != nil || info.Size() > 3e6 {
		t.Errorf("the initial model: %v, %v", info, err)
	}
}

func TestLanguageGuideWithATinyModel(t *testing.T) {
	tier.Language.Require(t)
	t.Parallel()
	followLanguageGuide(t, `python3 "$root/internal/job/trainer/testdata/tiny_language.py" tiny`,
		"tiny", 40)
}

func TestLanguageGuide(t *testing.T) {
	tier.Language.Require(t)
	followLanguageGuide(t, fmt.Sprintf("export HF_HUB_OFFLINE=1 HF_HUB_CACHE=%q",
		os.Getenv("HF_HUB_CACHE")), guideBase, 1000)
}
