package textencoder

import (
	"io/fs"
	"os"
	"strings"
	"testing"
	"testing/fstest"
)

func TestFoldersOfTestedReleasesGetNoWarning(t *testing.T) {
	for _, name := range []string{"wordpiece", "unigram"} {
		if got := CompatibilityWarnings(os.DirFS("testdata/" + name)); got != nil {
			t.Errorf("%s: %q", name, got)
		}
	}
}

func TestUnknownKeysAndUntestedVersionsGetAWarning(t *testing.T) {
	const whole, unknown = "config_sentence_transformers.json", "unknown keys are ignored: "
	source := os.DirFS("testdata/wordpiece")
	for _, c := range [][4]string{
		{"config.json", "is_causal", `true`, unknown + `"is_causal"`},
		{"config.json", "transformers_version", `"6.0.0"`,
			`transformers version "6.0.0" is untested (tested: up to 5.x)`},
		{whole, "__version__.sentence_transformers", `"10.1"`,
			`sentence-transformers version "10.1" is untested (tested: up to 6.x)`},
		{whole, "suffix", `"!"`, unknown + `"suffix"`},
		{"sentence_bert_config.json", "query_length", `8`, unknown + `"query_length"`},
		{"1_Pooling/config.json", "skip_first", `true`, unknown + `"skip_first"`},
		{"2_Normalize/config.json", "centre", `true`, unknown + `"centre"`},
		{"tokenizer_config.json", "split_special_tokens", `true`, unknown + `"split_special_tokens"`},
		{"tokenizer.json", "model.dropout", `0.1`, unknown + `"model.dropout"`},
		{"tokenizer.json", "version", `"2.0"`,
			`tokenizers format "2.0" is untested (tested: up to 1.x)`},
		{"modules.json", "", `[{"kwargs":[]}]`, unknown + `"kwargs"`},
	} {
		folder := fstest.MapFS{}
		for _, name := range []string{"modules.json", c[0]} {
			folder[name] = &fstest.MapFile{Data: must(fs.ReadFile(source, name))}
		}
		patch(folder, c[0], c[1], c[2])
		if got, want := strings.Join(CompatibilityWarnings(folder), "\n"), c[0]+": "+c[3]; got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
