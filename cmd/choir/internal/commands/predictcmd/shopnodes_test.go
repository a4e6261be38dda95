package predictcmd

import (
	"io"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/upfolder"
)

// The flags name files that a first start has not written yet.
func TestFlagsThatPointAtUpWaitForItsStart(t *testing.T) {
	const url = "http://127.0.0.1:1" // never called, because the token file is missing
	for name, c := range map[string]struct {
		dir, config, context, url, token string
		waits                            bool
	}{
		"config":          {config: "up/nodes/north.yaml", waits: true},
		"context":         {context: "up/context", waits: true},
		"URL and token":   {url: url, token: "up/nodes/north/http.token", waits: true},
		"URL inside":      {dir: "up", url: url, token: "../http.token", waits: true},
		"another config":  {dir: "up", config: "node.yaml"},
		"another context": {dir: "up", context: "../context"},
		"another URL":     {url: url, token: "http.token"},
	} {
		t.Run(name, func(t *testing.T) {
			root := t.TempDir()
			folder := upfolder.Folder(filepath.Join(root, "up"))
			if err := os.Mkdir(string(folder), 0o700); err != nil {
				t.Fatal(err)
			}
			if err := os.WriteFile(folder.Path("shops.yaml"), nil, 0o600); err != nil {
				t.Fatal(err)
			}
			t.Chdir(filepath.Join(root, c.dir))
			var cmd Command
			cmd.Config = c.config
			cmd.Context = c.context
			cmd.URL = c.url
			cmd.Token = c.token
			synctest.Test(t, func(t *testing.T) {
				started, unlock, err := folder.Lock(t.Context())
				if err != nil {
					t.Fatal(err)
				}
				defer unlock()
				defer time.AfterFunc(time.Minute, started).Stop()
				began := time.Now()
				err = cmd.awaitUp(t.Context(), &cli.Terminal{Err: io.Discard})
				if waited := time.Since(began); err != nil || (waited >= time.Minute) != c.waits {
					t.Errorf("waited %v: %v", waited, err)
				}
			})
		})
	}
}
