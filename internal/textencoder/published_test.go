package textencoder

import (
	"os"
	"slices"
	"testing"

	"choir.example/internal/testutil/tier"
)

func TestPublishedEncoders(t *testing.T) {
	tier.Encoders.Require(t)
	r := decoded[struct {
		Mixed, Short, Long []string
		Encoders           []struct {
			Name, Folder string
			Tokens       [][]int32
			Short, Long  [][]float32
		}
	}](t, tier.Input(t, "PUBLISHED"))
	if len(r.Encoders) != 4 || len(r.Mixed) != 10_000 {
		t.Fatalf("the file has %d encoders and %d texts", len(r.Encoders), len(r.Mixed))
	}
	for _, want := range r.Encoders {
		t.Run(want.Name, func(t *testing.T) {
			if warnings := CompatibilityWarnings(os.DirFS(want.Folder)); warnings != nil {
				t.Errorf("warnings: %q", warnings)
			}
			exact := converted(t, os.DirFS(want.Folder), Float32)
			small := converted(t, os.DirFS(want.Folder), Int8)
			for i, text := range r.Mixed {
				if got, _ := small.Tokenise(text); !slices.Equal(got, want.Tokens[i]) {
					t.Fatalf("%+q has the tokens %v, want %v", text, got, want.Tokens[i])
				}
			}
			compare := func(kind string, texts []string, vectors [][]float32) {
				minimum, mean := 1., 0.
				for i, text := range texts {
					minimum = min(minimum, cosine(vectorOf(exact, text), vectors[i]))
					mean += cosine(vectorOf(small, text), vectors[i]) / float64(len(texts))
				}
				t.Logf("%s texts: least cosine in float32 %.6f, mean in int8 %.4f", kind, minimum, mean)
				if !(minimum >= .9999 && mean >= .99) {
					t.Error("want .9999 and .99")
				}
			}
			compare("short", r.Short, want.Short)
			compare("long", r.Long, want.Long)
		})
	}
}
