package traincmd

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/internal/testutil/tier"
)

// Ctrl-C stops training before the next step and leaves no file behind.
func TestInterruptedTraining(t *testing.T) {
	tier.Long.Require(t)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	c := &Command{Data: "shoppers", Model: "logistic", Epochs: 1, Batch: 32,
		Out: filepath.Join(t.TempDir(), "m.safetensors")}
	err := c.Run(ctx, &cli.Terminal{Out: io.Discard, Err: io.Discard})
	if err == nil || err.Error() != "interrupted; nothing was written" {
		t.Error(err)
	}
	if _, err := os.Stat(c.Out); !errors.Is(err, fs.ErrNotExist) {
		t.Error("there is a file")
	}
}
