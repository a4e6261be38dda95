package jobfile

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"choir.example/internal/job/capability"
	"choir.example/internal/state"
	"choir.example/internal/testutil/tier"
)

const private = "privacy: {protect: example, epsilon: 3, user: customer}"

// Trees require tabular data, not the purchase sequences that the other kinds of jobs use.
const trees = "architecture: {name: trees}"

const external = "architecture: {name: external, model: start.safetensors}"

// window holds the lines that let a private job recur.
const window = "\nwindow: 30d\nvalidation: rows.csv"

// Each kind of job and each setting is a line of a job file.
var (
	kindsOfJobs = [][2]string{
		{"network", ""},
		{"recurrent network", "architecture: {loss: softmax, layers: [{kind: embedding, rows: [4], " +
			"dim: 2}, {kind: lstm, units: 2}, {kind: dense, units: 4}]}"},
		{"trees", trees},
		{"baskets", "recommend: baskets"},
		{"counts", "recommend: counts"},
		{"counts and network", "recommend: both"},
		{"external", external},
		{"private network", private},
		{"masked network", masked},
	}
	settingsOfJobs = []string{
		private, masked, "inputs: piecewise",
		"privacy: {clip: 1}", "compression: {sparse: true}", "compression: {bits: 8}",
		"compression: {codec: adaptive}",
		"strategy: {name: fedprox, mu: 0.1}", "strategy: {name: fedadam}", "strategy: {name: scaffold}",
		"strategy: {name: q-fedavg, q: 1}", "strategy: {name: fedper, personal_last: 1}",
		"strategy: {name: feddyn, alpha: 0.1}", "strategy: {name: feddf}",
		"strategy: {name: fedbuff}", "robust: {rule: median}", "robust: {rule: fltrust}",
		"local: {epochs: 2}", "local: {optimiser: {kind: adam}}", "local: {logit_adjustment: true}",
		"local: {negatives: 2}", "prune: 50%", "student: {name: next-item}", "validation: rows.csv",
		"canary: 10%", "stop_early: {patience: 3}", "release: best", "every: 24h",
	}
)

const tableHead = `# Compatibility of settings

Some job settings require capabilities that not every model or privacy mode has. ` +
	"`choir job submit`" + ` rejects
such a job and suggests a fix. The table covers a sample of settings, and lists strategies by name. A kind of job
accepts those that appear only in other kinds' rows. "Private" means DP-SGD, and "masked" means secure aggregation.

| kind of job | capability that the combination lacks | rejected settings |
|---|---|---|
`

const tableFoot = `
A private job can recur if it has a [window](../explanation/differential-privacy.md#jobs-that-recur), which gives each
day's rows their own budget. It also needs a schema with a key, and public validation rows.

Frozen layers work with every setting. A recurrent network can therefore be trained with differential privacy if its
recurrent layers are frozen.

An [imported forest](imported-models.md#trees-and-linear-models) is not in the table, because jobs cannot
train it. It can be served, evaluated, exported and distilled into a student.

These restrictions apply to all models:

- ` + "`privacy.clip`" + ` cannot be combined with scaffold, feddyn or fednova, because clipping invalidates their updates.
- [Shared noise](../explanation/differential-privacy.md#shared-noise) requires secure aggregation, one step per round, and
  a strategy in which nodes send unmodified gradients.
- A private job accepts [history features](../how-to/history.md) only if its user is their only entity, and it has no
  window. Without differential privacy, they work with every model for a boolean or numeric label.
- fltrust requires synchronous rounds and a strategy that keeps no state on nodes.
- The asynchronous strategies, fedasync and fedbuff, run only in experiments and cannot use the adaptive codec.
- In experiments, Byzantine nodes (` + "`fleet.liars`" + `) have the same requirements as robust aggregation rules, and
  ` + "`evaluation.personal.epochs`" + ` has the same requirements as fedper.
`

const devicesHead = `
## Devices

A job for [devices](../how-to/devices.md) has further limits, which depend on its privacy section:
` + "`updates: plain`, `updates: masked` or `protect: node`" + `. The model is a network unless the setting selects another.

| accepted with | settings |
|---|---|
`

const pageFoot = `<!-- Generated from the code by: CHOIR_TIER=ci CHOIR_TEST_REWRITE=1 go test ./cmd/choir/internal/jobfile -run Combinations -->
`

// TestCombinations submits each pair of settings and checks that docs/reference/combinations.md
// matches the results.
func TestCombinations(t *testing.T) {
	tier.Long.Require(t)
	dir := filesOfJobs(t)
	const path = "../../../../docs/reference/combinations.md"
	page := tableHead + conflictsTable(t, dir) + tableFoot + devicesHead + devicesTable(t, dir) +
		"\n" + pageFoot
	if tier.Rewrite() {
		write(t, path, page)
	}
	if have, err := os.ReadFile(path); err != nil || string(have) != page {
		t.Errorf("docs/reference/combinations.md is stale (%v); run this test with CHOIR_TEST_REWRITE=1", err)
	}
}

// conflictsTable returns a row for each missing capability and the kinds of jobs that it limits,
// followed by the settings that no kind rejects.
func conflictsTable(t *testing.T, dir string) string {
	type conflict struct{ missing, setting string }
	var conflicts []conflict
	kinds, rejected := map[conflict][]string{}, map[string]bool{}
	for _, kind := range kindsOfJobs {
		for _, setting := range settingsOfJobs {
			lines := together(kind[1], setting)
			r := refusal(t, dir, lines)
			if r == nil {
				continue
			}
			c := conflict{r.Missing, shown(setting)}
			if r.Part.Key == "every" && refusal(t, dir, lines+window) == nil {
				c.setting += " without `window`"
			}
			if kinds[c] == nil {
				conflicts = append(conflicts, c)
			}
			kinds[c], rejected[setting] = append(kinds[c], kind[0]), true
		}
	}
	var table groupedRows
	for _, c := range conflicts {
		table.add(strings.Join(kinds[c], ", ")+" | "+c.missing, c.setting)
	}
	var accepted []string
	for _, setting := range settingsOfJobs {
		if !rejected[setting] {
			accepted = append(accepted, shown(setting))
		}
	}
	return table.String() + "\nA plain network accepts all of these. Every kind of job accepts the following:\n" +
		strings.Join(accepted, ", ") + ".\n"
}

// devicesTable returns the rows for device jobs. Most of their limits are not capabilities, so any
// error counts as a refusal. Run the test with -v to see the reasons.
func devicesTable(t *testing.T, dir string) string {
	modes := []string{"updates: plain", "updates: masked", "protect: node"}
	settings := slices.Concat([]string{trees, "recommend: baskets", "recommend: counts",
		"recommend: both", external}, settingsOfJobs)
	settings = slices.DeleteFunc(settings, func(s string) bool {
		return s == private || s == masked || strings.Contains(s, "fedbuff") // only for experiments
	})
	var table groupedRows
	for _, setting := range settings {
		var accepted []string
		for _, mode := range modes {
			privacy := "privacy: {" + strings.Replace(mode, "node", "node, epsilon: 8", 1) + "}"
			lines := together(privacy, setting)
			if !strings.Contains(lines, "recommend:") && !strings.Contains(lines, "architecture:") {
				lines += "\nrecommend: neural"
			}
			if err := submit(t, dir, lines+"\npopulation: devices"); err != nil {
				t.Logf("%q: %v", lines, err)
				continue
			}
			accepted = append(accepted, "`"+mode+"`")
		}
		switch len(accepted) {
		case 0:
			table.add("none", shown(setting))
		case len(modes):
			table.add("all three", shown(setting))
		default:
			table.add(strings.Join(accepted, " or "), shown(setting))
		}
	}
	return table.String()
}

// groupedRows holds the rows of a Markdown table whose last cell lists settings. Settings with the
// same leading cells share a row.
type groupedRows struct {
	heads    []string
	settings [][]string
}

func (g *groupedRows) add(head, setting string) {
	if !slices.Contains(g.heads, head) {
		g.heads, g.settings = append(g.heads, head), append(g.settings, nil)
	}
	i := slices.Index(g.heads, head)
	g.settings[i] = append(g.settings[i], setting)
}

func (g *groupedRows) String() string {
	var rows strings.Builder
	for i, head := range g.heads {
		fmt.Fprintf(&rows, "| %s | %s |\n", head, strings.Join(g.settings[i], ", "))
	}
	return rows.String()
}

var strategyLine = regexp.MustCompile(`^strategy: \{name: ([\w-]+).*`)

// shown returns a setting as the page shows it, without the keys that only make the job valid.
func shown(setting string) string {
	shorten := strings.NewReplacer(", epsilon: 3, user: customer", "", ", model: start.safetensors", "")
	return "`" + strategyLine.ReplaceAllString(shorten.Replace(setting), "$1") + "`"
}

func TestNoJobTrainsAForest(t *testing.T) {
	const forest = "architecture: {loss: softmax, layers: [{kind: forest, units: 3, trees: 1, " +
		"rows: [1, 1], dim: 1, groups: 1}]} # " + trees
	if r := refusal(t, filesOfJobs(t), forest); r == nil || r.Part.Key != "rounds" {
		t.Errorf("refusal %v, want one of rounds", r)
	}
}

// together joins two lines of a job file, merging them if both set the privacy section.
func together(a, b string) string {
	keys, isPrivacy := strings.CutPrefix(b, "privacy: {")
	switch {
	case a == b:
		return a
	case isPrivacy && strings.HasPrefix(a, "privacy"):
		return strings.TrimSuffix(a, "}") + ", " + keys
	}
	return a + "\n" + b
}

// refusal returns a job's conflict, if any. Any other error fails the test.
func refusal(t *testing.T, dir, lines string) (r *capability.ConflictError) {
	if err := submit(t, dir, lines); err != nil && !errors.As(err, &r) {
		t.Errorf("%q: %v", lines, err)
	}
	return r
}

// submit validates a job as choir job submit does.
func submit(t *testing.T, dir, lines string) error {
	path := filepath.Join(dir, "job.yaml")
	schema := "schema.yaml"
	if strings.Contains(lines, trees) {
		schema = "table.yaml"
		lines = strings.NewReplacer("next-item", "mlp", "rows.csv", "table.csv").Replace(lines)
	}
	write(t, path, "name: job\nschema: "+schema+"\nrounds: 1\n"+lines+"\n")
	s, err := Read(path, Overrides{}, io.Discard)
	// a coordinator stores the rows and then validates the job again
	if err == nil && len(s.Validation) > 0 {
		s.Spec.Validation = slices.Repeat([]byte{1}, len(state.Digest{}))
		err = state.CheckSpec(s.Spec)
	}
	return err
}

func filesOfJobs(t *testing.T) string {
	dir, header := t.TempDir(), `{"w":{"dtype":"F32","shape":[1],"data_offsets":[0,4]}}`
	write(t, filepath.Join(dir, "start.safetensors"),
		string(binary.LittleEndian.AppendUint64(nil, uint64(len(header))))+header+"\x00\x00\x00\x00")
	write(t, filepath.Join(dir, "rows.csv"), "customer,at,item\nann,2026-01-01,a\nann,2026-01-02,b\n")
	write(t, filepath.Join(dir, "schema.yaml"), `name: purchases
unit: purchase
label: item
columns:
  - {name: customer, kind: id, hashed: true, owner: true, required: true}
  - {name: at, kind: time, required: true, key: true}
  - {name: history, kind: sequence, length: 2, max: 3, of: item, by: customer}
  - {name: item, kind: id, required: true, categories: [a, b, c]}
`)
	write(t, filepath.Join(dir, "table.csv"), "customer,price,item\nann,1,a\nann,2,b\n")
	write(t, filepath.Join(dir, "table.yaml"), `name: purchases
unit: purchase
label: item
columns:
  - {name: customer, kind: id, hashed: true, owner: true, required: true}
  - {name: price, kind: numeric, max: 9}
  - {name: item, kind: category, required: true, categories: [a, b, c]}
`)
	return dir
}

func write(t *testing.T, path, text string) {
	if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
}
