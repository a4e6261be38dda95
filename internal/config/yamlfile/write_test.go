package yamlfile

import (
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"choir.example/fedavg"
	"choir.example/simulate"
	"choir.example/simulate/partition"
)

// Reading an experiment's YAML text gives back the same experiment.
func TestBuiltinsAreWrittenAsFiles(t *testing.T) {
	for _, b := range simulate.Builtins() {
		text, err := Encode(b.Experiment)
		if err != nil {
			t.Fatal(err)
		}
		var got simulate.Experiment
		if err := Decode(b.Name, text, &got); err != nil || !reflect.DeepEqual(got, b.Experiment) {
			t.Errorf("%s: %v\n%s\n%+v\n%+v", b.Name, err, text, got, b.Experiment)
		}
	}
}

// fullExperiment returns an experiment with a value for every key, including strings that look like
// other types.
func fullExperiment() (x simulate.Experiment) {
	fillValue(reflect.ValueOf(&x).Elem())
	x.Own = simulate.Own{}
	x.Name, x.Source = "1e3", "a: b # c\n\"d\""
	return x
}

func fillValue(v reflect.Value) {
	switch {
	case v.Kind() == reflect.Struct:
		for _, f := range Fields(v) {
			fillValue(f.Value)
		}
	case v.Kind() == reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 2, 2))
		fillValue(v.Index(1)) // the first element keeps its zero value
		if first := v.Index(0); first.Kind() == reflect.Slice {
			first.Set(reflect.MakeSlice(first.Type(), 0, 0))
		}
	case v.Kind() == reflect.String:
		v.SetString("true")
	case v.Kind() == reflect.Bool:
		v.SetBool(true)
	case v.CanInt():
		v.SetInt(-7)
	case v.CanUint():
		v.SetUint(1<<64 - 1)
	case v.CanFloat():
		v.SetFloat(1.0000000000000002e-7)
	}
}

func TestEveryKeyIsWrittenAndRead(t *testing.T) {
	x := fullExperiment()
	text, err := Encode(x)
	if err != nil {
		t.Fatal(err)
	}
	var got simulate.Experiment
	if err := Decode("x.yaml", text, &got); err != nil || !reflect.DeepEqual(got, x) {
		t.Errorf("%v\n%s\n%+v\n%+v", err, text, got, x)
	}
}

// Every key can be set alone by its path, with the same result as in a file.
func TestSet(t *testing.T) {
	var x simulate.Experiment
	for _, s := range []string{
		"local.learning_rate=0.05",
		"architecture.layers=[{kind: dense, units: 3}, {kind: dense, units: 4}]",
		"architecture.layers.1.units=5",
		"seeds=[1, 2]", "name=12", "source=a=b, c", "strategy.uniform=true", "data.path=",
		"partition={kind: dirichlet, alpha: 0.1}", "partition={kind: iid, nodes: 3}",
		"partition.alpha=null",
	} {
		if err := Set("--set", s, &x); err != nil {
			t.Errorf("%s: %v", s, err)
		}
	}
	if x.Local.LearningRate != .05 || x.Architecture.Layers[1].Units != 5 ||
		x.Architecture.Layers[0].Units != 3 || !slices.Equal(x.Seeds, []uint64{1, 2}) ||
		x.Name != "12" || x.Source != "a=b, c" || !x.Strategy.Uniform ||
		x.Partition != (partition.Settings{Kind: "iid", Nodes: 3}) {
		t.Errorf("%+v", x)
	}
	for s, want := range map[string]string{
		"local.learning_rate":   `--set "local.learning_rate": expected path=value`,
		"=3":                    `--set "=3": expected path=value`,
		"local.learning_rat=1":  `--set local.learning_rat: unknown key "learning_rat" in local`,
		"lokal.learning_rate=1": `--set lokal.learning_rate: unknown key "lokal"`,
		"rounds.every=1": `--set rounds.every: rounds is not a section, so it has no key ` +
			`"every"`,
		"architecture.layers.2.x=1":  `--set architecture.layers.2.x: architecture.layers has 2 items`,
		"architecture.layers.-1.x=1": `--set architecture.layers.-1.x: architecture.layers has 2 items`,
		"rounds=ten":                 `--set rounds: expected an integer, not "ten"`,
		"rounds=":                    `--set rounds: the value is missing`,
		"rounds=[":                   `--set rounds: `,
		"rounds=1\n---\n2":           `--set rounds: `,
		"local=3":                    `--set local: expected key-value pairs, not "3"`,
		"own.strategy=1":             `--set own.strategy: unknown key "own"`,
	} {
		if err := Set("--set", s, &x); err == nil || !strings.HasPrefix(err.Error(), want) {
			t.Errorf("%s: %v, want %s", s, err, want)
		}
	}
}

// The experiment in docs/reference/experiments.md is valid, and contains every key that
// docs/reference/configuration.md does not cover.
func TestDocsExplainExperimentKeys(t *testing.T) {
	doc, err := os.ReadFile(filepath.FromSlash("../../../docs/reference/experiments.md"))
	if err != nil {
		t.Fatal(err)
	}
	_, after, _ := strings.Cut(string(doc), "```yaml\n")
	text, _, ok := strings.Cut(after, "```")
	if !ok {
		t.Fatal("no file in docs/reference/experiments.md")
	}
	var x simulate.Experiment
	w := decoder{"docs/reference/experiments.md", map[string]int{}}
	if err := w.decode([]byte(text), &x); err != nil {
		t.Fatal(err)
	}
	shared := append(Keys(reflect.TypeFor[fedavg.Settings]()), "trainer")
	var missing func(key string, v reflect.Value)
	missing = func(key string, v reflect.Value) {
		if slices.Contains(shared, key) {
			return
		}
		if _, there := w.lines[key]; !there && key != "" {
			t.Errorf("docs/reference/experiments.md does not show %s", key)
		}
		if v.Kind() == reflect.Struct {
			for _, f := range Fields(v) {
				missing(joinKeys(key, f.Key), f.Value)
			}
		}
	}
	missing("", reflect.ValueOf(x))
}

func FuzzSet(f *testing.F) {
	for _, s := range []string{"rounds=3", "architecture.layers=[{}]", "a.b=c", "seeds=[1,",
		"data.name=&x *x", "seeds.0=1", "=", "local={epochs: 1}"} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, s string) {
		x := fullExperiment()
		if err := Set("--set", s, &x); err != nil && !strings.HasPrefix(err.Error(), "--set ") {
			t.Errorf("%q: %v", s, err)
		}
	})
}
