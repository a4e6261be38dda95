package upcmd

import (
	"io"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/client"
	"choir.example/cmd/choir/internal/upfolder"
)

func TestTheOperatorOutlivesAYearWithoutAStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := &deployment{t: &cli.Terminal{Err: io.Discard}, folder: upfolder.Folder(t.TempDir())}
		if err := d.makeRoot("chain"); err != nil {
			t.Fatal(err)
		}
		root, err := d.readRoot()
		if err != nil {
			t.Fatal(err)
		}
		err = client.CreateContext(d.folder.Context(), "olga", "chain", anyPort, root, time.Now())
		if err != nil {
			t.Fatal(err)
		}
		go d.renewDaily(t.Context())
		time.Sleep(400*24*time.Hour + time.Hour)
		if _, err := (client.ContextFlag{Context: d.folder.Context()}).Open(d.t); err != nil {
			t.Error(err)
		}
	})
}
