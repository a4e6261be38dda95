package experimentfile

import (
	"cmp"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/internal/testutil/tier"
	"choir.example/internal/textencoder/encodertest"
	"choir.example/simulate"
)

// writeQuestions writes rows whose text starts with the name of their topic, and schemas for those
// rows.
func writeQuestions(t *testing.T, dir string) {
	rng, words := rand.New(rand.NewPCG(1, 2)), encodertest.Words
	rows := "text,shop,topic,urgent,minutes\n"
	for range 1500 {
		topic, shop := rng.IntN(4), rng.IntN(2)
		rows += fmt.Sprintf("%s %[1]s %s,%d,t%d,%t,%d\n", words[3+topic], words[8+rng.IntN(12)], shop,
			topic, topic < 2, 10*topic+20*shop)
	}
	text := fmt.Sprintf("{name: text, kind: text, encoder: %q}, ", encodertest.Dir(t, 1))
	const schema = "{name: q, unit: row, label: %s, ignore: [%s], columns: [%s{name: %[1]s, %[4]s}]}"
	for name, body := range map[string]string{
		"rows.csv": rows,
		"topic.yaml": fmt.Sprintf(schema, "topic", "shop, urgent, minutes", text,
			"kind: category, categories: [t0, t1, t2, t3]"),
		"urgent.yaml": fmt.Sprintf(schema, "urgent", "shop, topic, minutes", text, "kind: boolean"),
		"minutes.yaml": fmt.Sprintf(schema, "minutes", "topic, urgent",
			text+"{name: shop, kind: numeric, min: 0, max: 1}, ", "kind: numeric, min: 0, max: 50"),
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(body), 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

func TestHeadsLearnWithoutSettings(t *testing.T) {
	tier.Long.Require(t)
	dir := t.TempDir()
	for _, name := range []string{"HOME", "XDG_CACHE_HOME", "LocalAppData"} {
		t.Setenv(name, dir)
	}
	writeQuestions(t, dir)
	loader := NewLoader(t.Context(), &cli.Terminal{Out: io.Discard, Err: io.Discard})
	const private = "privacy: {protect: example, epsilon: 3"
	for _, c := range []struct {
		label, keys, metric string
		minScore            float64
	}{
		{"topic", "", "accuracy", .95},
		{"topic", "privacy: {updates: masked}", "accuracy", .95},
		{"topic", "robust: {rule: median}", "accuracy", .95},
		{"topic", private + "}", "accuracy", .9},
		{"topic", private + ", updates: masked, noise: shared}", "accuracy", .9},
		{"topic", private + "}\ncompression: {codec: adaptive}", "accuracy", .9},
		{"urgent", "", "accuracy", .95},
		{"urgent", private + "}", "accuracy", .9},
		{"minutes", "", "r2", .9},
		{"minutes", private + "}", "r2", .7},
	} {
		path := filepath.Join(dir, "run.yaml")
		written := os.WriteFile(path, fmt.Appendf(nil, "data: {path: rows.csv, schema: %s.yaml}\n"+
			"partition: {kind: iid, nodes: 4}\nevaluation: {every: 1000}\n%s\n", c.label, c.keys), 0o600)
		x, err := ReadFile(path)
		if err := cmp.Or(written, err); err != nil {
			t.Fatal(err)
		}
		r, err := simulate.Run(t.Context(), x, simulate.RunConfig{Loader: &loader.Loader})
		if err != nil {
			t.Fatalf("%s, %s: %v", c.label, c.keys, err)
		}
		got, notes := r.Figures[c.metric], strings.Join(r.Notes, "; ")
		t.Log(c.label, c.keys, r.Rounds, r.Figures, notes)
		if got < c.minScore || strings.Contains(notes, "despite the noise") {
			t.Errorf("%s, %s: %s is %.3f, want at least %v; %s", c.label, c.keys, c.metric, got,
				c.minScore, notes)
		}
	}
}
