package jobfile

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"choir.example/internal/config/yamlfile"
	"choir.example/internal/data/schemas"
	"choir.example/internal/job"
	"choir.example/internal/usererr"
)

// Errors in a job file name the file, the line, the key and the valid range in the file's units.
func TestJobFileErrors(t *testing.T) {
	const schema = "name: toy\nunit: row\nlabel: y\ncolumns:\n  - {name: x, kind: numeric, min: 0, max: 1}\n  - {name: y, kind: boolean}\n"
	const job = "name: j\nschema: toy.yaml\n"
	secret := "choir-token-1." + strings.Repeat("c2VjcmV0", 40)
	for _, c := range []struct{ name, job, schema, want string }{
		{"name", "# a comment\nname: Toy\nschema: toy.yaml\n", schema,
			`job.yaml:2: name "Toy": expected 1 to 63 characters from`},
		{"no name", "schema: toy.yaml\n", schema, "job.yaml: name is missing"},
		{"model", job + "model: A b\n", schema,
			`job.yaml:3: model "A b": expected 1 to 63 characters from`},
		{"duration", job + "duration: 5ms\n", schema,
			"job.yaml:3: duration is 5ms; expected 100ms to 168h0m0s"},
		{"wait", job + "wait: 25h\n", schema, "job.yaml:3: wait is 25h0m0s; expected 0s to 24h0m0s"},
		{"weight cap", job + "weight_cap: 0\n", schema,
			"job.yaml:3: weight_cap is 0; expected 1 to 1048576"},
		{"canary", job + "canary: 10\n", schema,
			`job.yaml:3: canary: "10" is not a valid percentage; expected a value such as 10%`},
		{"start", job + "start: toy@new\n", schema,
			`job.yaml:3: start is "toy@new"; expected a model and a version, such as toy@3`},
		{"canary for all", job + "canary: 100%\n", schema,
			"job.yaml:3: canary is 100%; set it to between 1% and 99%"},
		{"rounds", job + "\nrounds: 2000000\n", schema,
			"job.yaml:4: rounds is 2000000; expected 1 to 1000000"},
		{"a key that moved", job + "local_epochs: 3\n", schema, `job.yaml:3: unknown key "local_epochs"`},
		{"rate", job + "local:\n  epochs: 1\n  learning_rate: -1\n", schema,
			"job.yaml:5: local: learning_rate is -1; expected a finite number above 0"},
		{"a wide layer", job + "architecture: {name: mlp, hidden: [4000000]}\n", schema,
			"job.yaml:3: architecture: "},
		{"two architectures", job + "architecture: {name: mlp, layers: [{kind: dense, units: 1}]}\n",
			schema, "job.yaml:3: architecture: both name and layers are set"},
		{"a strategy's field", job + "strategy:\n  name: fedavg\n  mu: 1\n", schema,
			"job.yaml:5: strategy: mu applies only to"},
		{"publish", job + "publish: never\n", schema,
			"job.yaml:3: publish is \"never\"; set it to none"},
		{"validation for nothing", job + "publish: none\nvalidation: rows.csv\n", schema,
			"job.yaml:3: publish is none, but validation applies only to jobs that publish a release"},
		{"unseen", job + "unseen: guess\n", schema, `job.yaml:3: unseen is "guess"; set it to refuse`},
		{"unseen for nothing", job + "publish: none\nunseen: refuse\n", schema,
			"job.yaml:4: unseen is refuse, which requires a release, but publish is none"},
		{"gate", job + "gate_int8: 2\n", schema,
			"job.yaml:3: gate_int8 is 2; expected a maximum quality loss from 0 to 1"},
		{"where", job + "where: region is 1\n", schema,
			`job.yaml:3: where: cannot parse "region is 1"; expected LABEL in`},
		{"where twice", job + "where: a = 1 and a = 2\n", schema,
			"job.yaml:3: where: label a is listed twice"},
		{"goal", job + "goal: 1\n", schema, "job.yaml:3: goal 1 is below minimum_cohort 2"},
		{"over-selection", job + "over_selection_percent: 10\n", schema,
			"job.yaml:3: over_selection_percent is 10, but has no effect"},
		{"clip", job + "privacy:\n  clip: 1e-9\n", schema,
			"job.yaml:4: privacy: clip is 1e-09; expected at least"},
		{"students", job + "student_rows: 0\n", schema,
			"job.yaml:3: student_rows is 0; expected 1 to 4194304"},
		{"a default out of range", job + "max_attempts: 0\n", schema,
			"job.yaml:3: max_attempts is 0; expected 1 to 1000"},
		{"no schema file", "name: j\nschema: nowhere.yaml\n", schema,
			"job.yaml:2: schema: read schema: open "},
		{"no unit", job, strings.Replace(schema, "unit: row\n", "", 1),
			`toy.yaml:1: schema "toy": name and unit are required`},
		{"label", job, strings.Replace(schema, "label: y", "label: z", 1),
			`toy.yaml:3: schema toy: label "z" is not one of its columns`},
		{"one column", job, schema[:strings.Index(schema, "  - {name: y")],
			"toy.yaml:4: schema toy has 1 columns; expected 2 to 4096"},
		{"column", job, strings.Replace(schema, "max: 1", "max: 0", 1),
			"toy.yaml:5: schema toy: column x: range [0, 0] is empty; set max"},
		{"kind", job, strings.Replace(schema, "boolean", "bool", 1),
			`toy.yaml:6: schema toy: column y: kind is "bool"; expected numeric, category, boolean`},
		{"a column twice", job, strings.Replace(schema, "name: y", "name: x", 1),
			`toy.yaml:6: schema toy: column 2: name "x" is empty, has leading or trailing spaces, ` +
				"or is not unique"},
		{"validation", job + "validation: rows.csv\n", schema,
			`job.yaml:3: validation: DIR/rows.csv:3: column x: "many" is not a number`},
		{"public", job + "public: rows.csv\n", schema,
			`job.yaml:3: public: DIR/rows.csv:3: column x: "many" is not a number`},
		{"validation without rows", job + "validation: none.csv\n", schema,
			"job.yaml:3: validation: DIR/none.csv has no rows"},
		{"no validation", job + "validation: nowhere.csv\n", schema, "job.yaml:3: validation: open "},
		{"a secret for a validation set", job + "validation: n1.token\n", schema,
			`job.yaml:3: validation: DIR/n1.token:1: column "choir-token-1.c2VjcmV0c2VjcmV0c2VjcmV0c2…" is not in schema toy`},
	} {
		dir := t.TempDir()
		for name, text := range map[string]string{
			"job.yaml": c.job, "toy.yaml": c.schema, "rows.csv": "x,y\n0.5,true\nmany,true\n",
			"none.csv": "x,y\n", "n1.token": secret,
		} {
			if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		want := strings.ReplaceAll(c.want, "DIR", dir)
		_, err := Read(filepath.Join(dir, "job.yaml"), Overrides{}, io.Discard)
		if err == nil || !strings.Contains(err.Error(),
			filepath.Join(dir, want[:strings.Index(want, ":")])+want[strings.Index(want, ":"):]) {
			t.Errorf("%s: %v, want %s", c.name, err, want)
		}
		if err != nil && strings.Contains(err.Error(), secret) {
			t.Errorf("%s: the secret is shown: %v", c.name, err)
		}
	}
}

// Hints about a public set name keys of the job file.
func TestPublicSetWithWarnings(t *testing.T) {
	dir := t.TempDir()
	for name, text := range map[string]string{
		"job.yaml": "name: toy\nschema: toy.yaml\nvalidation: v.csv\n",
		"toy.yaml": "name: toy\nunit: row\nlabel: y\ncolumns:\n  - {name: x, kind: numeric, min: 0, max: 9}\n  - {name: y, kind: boolean}\n",
		"v.csv":    "x;y\n1,5;yes\n",
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	_, err := Read(filepath.Join(dir, "job.yaml"), Overrides{}, io.Discard)
	var told *usererr.Hinted
	if !errors.As(err, &told) || told.Hint != "use read.numbers: 1249,5" ||
		!strings.Contains(err.Error(), `job.yaml:3: validation: `) {
		t.Errorf("%v", err)
	}
}

// The decoder never panics, and accepts no unknown keys.
func FuzzDecode(f *testing.F) {
	for _, seed := range []string{"name: a\n", "hidden: [1, 2]\nduration: 30s\n", "? [a]\n: b\n",
		"a: &x [*x]\n", "!!binary x: y", "<<: {name: a}\n", "1: 2\n", "---\n---\n"} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		j := job.Defaults()
		_ = yamlfile.Decode("f.yaml", b, &j) // must return without panicking
		var s schemas.Schema
		_ = yamlfile.Decode("f.yaml", b, &s)
	})
}
