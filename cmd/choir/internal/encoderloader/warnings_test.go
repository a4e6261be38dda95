package encoderloader

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/internal/textencoder/encodertest"
)

func TestUnknownKeysGetAWarningAlsoFromTheCache(t *testing.T) {
	ownCaches(t)
	folder := encodertest.Dir(t, 1)
	pooling := filepath.Join(folder, "1_Pooling", "config.json")
	if err := os.WriteFile(pooling, []byte(`{"skip_first":true}`), 0o600); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		var talk strings.Builder
		_, _, err := Resolve(t.Context(), &cli.Terminal{Out: io.Discard, Err: &talk},
			schemaWith(folder), "")
		want := `1_Pooling/config.json: unknown keys are ignored: "skip_first"; vectors may differ`
		if err != nil || strings.Count(talk.String(), want) != 1 {
			t.Errorf("%v: %s", err, &talk)
		}
	}
}
