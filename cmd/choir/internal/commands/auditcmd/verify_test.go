package auditcmd

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/client"
	"choir.example/internal/testutil/audittest"
	"choir.example/internal/usererr"
	"choir.example/privacy/audit"
)

func TestVerifyShowsEpsilonByPeriod(t *testing.T) {
	b, root := audittest.Generate(t,
		audittest.Config{Nodes: 2, Jobs: 1, Rounds: 5, RoundsPerDay: 1, Window: 2})
	path := filepath.Join(t.TempDir(), "bundle")
	if err := os.WriteFile(path, b.Encode(), 0o600); err != nil {
		t.Fatal(err)
	}
	for output, want := range map[string]string{
		"table": "shop-0000 has spent the most privacy budget: epsilon 1.000 at delta 1e-05\n" +
			"shop-0000: rows from 2026-03-02 have spent epsilon 1.000, rows from 2026-03-06 have spent 0.",
		"json": `{"first_day":"2026-03-03","last_day":"2026-03-05","epsilon":0.`,
	} {
		var said strings.Builder
		c := verifyCommand{Bundle: path, Root: root, Output: output}
		err := c.Run(&cli.Terminal{Out: &said, Err: &said})
		if err != nil || !strings.Contains(said.String(), want) {
			t.Errorf("%v; want %q in\n%s", err, want, &said)
		}
	}
}

func TestABundleOfALaterReleaseAsksForThatRelease(t *testing.T) {
	for _, record := range [][]byte{audit.Encode(&audit.ProtocolAdopted{Version: 99}), {1, 127}} {
		b, root := audittest.Generate(t, audittest.Config{Nodes: 1})
		b.Records = append(b.Records, record)
		path := filepath.Join(t.TempDir(), "bundle")
		if err := os.WriteFile(path, b.Encode(), 0o600); err != nil {
			t.Fatal(err)
		}
		term := &cli.Terminal{Out: io.Discard, Err: io.Discard}
		_, reading := (&logSource{Bundle: path, Root: root}).load(t.Context(), term)
		for _, err := range []error{(&verifyCommand{Bundle: path, Root: root}).Run(term), reading} {
			var hinted *usererr.Hinted
			if !errors.As(err, &hinted) || hinted.Hint != client.NewerLogHint {
				t.Errorf("record %x: %#v", record, err)
			}
		}
	}
}
