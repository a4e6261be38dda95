package tokens

import (
	"bytes"
	"encoding/json"
	"os"
	"slices"
	"strings"
	"testing"
)

// The tests of package textencoder compare tokens with those of Hugging Face.

func FuzzCompile(f *testing.F) {
	for _, name := range []string{"wordpiece", "unigram"} {
		var compact bytes.Buffer
		file, err := os.ReadFile("../testdata/" + name + "/tokenizer.json")
		if err != nil || json.Compact(&compact, file) != nil {
			f.Fatal(name, err)
		}
		f.Add(compact.Bytes(), "Where is ｍｙ cafe\u0301? [SEP] <mask> paylater 我")
	}
	f.Fuzz(func(t *testing.T, file []byte, text string) {
		const known, maxTokens = 100, 8
		c, tables, err := Compile(file)
		if err != nil {
			return
		}
		tokeniser, err := New(c, tables, known)
		if err != nil {
			return
		}
		text = strings.ToValidUTF8(text, "")
		all, _ := tokeniser.Append(nil, text, 1<<20)
		if slices.Min(all) < 0 || slices.Max(all) >= known {
			t.Errorf("the model lacks some of %v", all)
		}
		some, cut := tokeniser.Append(nil, text, maxTokens)
		want := append(slices.Clone(all[:min(len(all), maxTokens)-1]), c.Last)
		if !slices.Equal(some, want) || cut != (len(all) > maxTokens) {
			t.Errorf("%v is cut to %v: %v", all, some, cut)
		}
	})
}
